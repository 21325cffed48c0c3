// SPDX-License-Identifier: Apache-2.0
/**
 * Converts latitude and longitude to points on the map. It uses the Natural Earth projection, a
 * compromise between true areas and true shapes.
 *
 * The land outline is drawn by `scripts/gen/world.ts` with the same function, so that POPs are at
 * the right position.
 *
 * B. Šavrič and others, A polynomial equation for the Natural Earth projection, 2011.
 */

/** The size of the map in its own units. It leaves out Antarctica. */
export const MAP_WIDTH = 2000;
export const MAP_HEIGHT = 870;

const RADIUS = MAP_WIDTH / 2 / (0.8707 * Math.PI);
/** The latitude of the top edge. */
const NORTH = 84;

export interface Point {
  readonly x: number;
  readonly y: number;
}

/** Degrees to units, from the upper left corner. */
export function project(latitude: number, longitude: number): Point {
  return {
    x: MAP_WIDTH / 2 + RADIUS * longitude * (Math.PI / 180) * widthAt(latitude),
    y: RADIUS * (heightAt(NORTH) - heightAt(latitude)),
  };
}

function widthAt(latitude: number): number {
  const square = ((latitude * Math.PI) / 180) ** 2;
  const fourth = square ** 2;
  return (
    0.8707 -
    0.131979 * square -
    0.013791 * fourth +
    fourth ** 2 * (0.003971 * square - 0.001529 * fourth)
  );
}

function heightAt(latitude: number): number {
  const angle = (latitude * Math.PI) / 180;
  const square = angle ** 2;
  const sixth = square ** 3;
  return (
    angle *
    (1.007226 +
      0.015085 * square +
      sixth * (-0.044475 + 0.028874 * square - 0.005916 * square ** 2))
  );
}
