// SPDX-License-Identifier: Apache-2.0
/**
 * The geometry of panning and zooming the world map. A camera describes the visible part. "Units"
 * are the coordinates of the projected map (projection.ts), and "pixels" those of the picture on
 * the screen.
 */
import { MAP_HEIGHT, MAP_WIDTH, type Point } from "./projection.ts";

/** A size in pixels. */
export interface Size {
  readonly width: number;
  readonly height: number;
}

/** The point of the map at the centre of the picture, and the pixels for each unit. */
export interface Camera extends Point {
  readonly scale: number;
}

/** Enough to tell POPs of neighbouring cities apart. */
const SCALE_MAX = 60;
/** A fitted picture shows at least this many units. */
const SPAN_MIN = 150;
/**
 * The fractions of the picture that the POPs fill when fitted. Labels and clients need the rest.
 */
const FILL = { width: 0.84, height: 0.72 };

export function toPixels({ x, y, scale }: Camera, size: Size, point: Point): Point {
  return { x: size.width / 2 + (point.x - x) * scale, y: size.height / 2 + (point.y - y) * scale };
}

export function toUnits({ x, y, scale }: Camera, size: Size, pixel: Point): Point {
  return { x: x + (pixel.x - size.width / 2) / scale, y: y + (pixel.y - size.height / 2) / scale };
}

const clamp = (value: number, min: number, max: number): number =>
  Math.min(max, Math.max(min, value));

const clampScale = (scale: number, { width, height }: Size): number =>
  clamp(scale, Math.min(width / MAP_WIDTH, height / MAP_HEIGHT), SCALE_MAX);

/** Returns the nearest camera that shows nothing beyond the edges of the map. */
export function clampCamera(camera: Camera, size: Size): Camera {
  const scale = clampScale(camera.scale, size);
  const clampAxis = (centre: number, pixels: number, mapLength: number): number => {
    const half = Math.min(pixels / scale, mapLength) / 2;
    return clamp(centre, half, mapLength - half);
  };
  return {
    x: clampAxis(camera.x, size.width, MAP_WIDTH),
    y: clampAxis(camera.y, size.height, MAP_HEIGHT),
    scale,
  };
}

/** Returns a camera that shows all points, or the whole world if there are none. */
export function fitCamera(points: readonly Point[], size: Size, spanMin = SPAN_MIN): Camera {
  if (points.length === 0) return clampCamera({ x: 0, y: 0, scale: 0 }, size);

  const [xs, ys] = [points.map(({ x }) => x), points.map(({ y }) => y)];
  const [left, right] = [Math.min(...xs), Math.max(...xs)];
  const [top, bottom] = [Math.min(...ys), Math.max(...ys)];
  const scale = Math.min(
    (FILL.width * size.width) / Math.max(right - left, spanMin),
    (FILL.height * size.height) / Math.max(bottom - top, spanMin),
  );
  return clampCamera({ x: (left + right) / 2, y: (top + bottom) / 2, scale }, size);
}

/** Zooms by a factor around `pixel`, or else around the centre. */
export function zoomCamera(camera: Camera, size: Size, factor: number, pixel?: Point): Camera {
  const fixed = pixel === undefined ? camera : toUnits(camera, size, pixel);
  const scale = clampScale(camera.scale * factor, size);
  const ratio = camera.scale / scale;
  const [x, y] = [fixed.x + (camera.x - fixed.x) * ratio, fixed.y + (camera.y - fixed.y) * ratio];
  return clampCamera({ x, y, scale }, size);
}

/** Moves the picture by a number of pixels. */
export function panCamera(
  { x, y, scale }: Camera,
  size: Size,
  right: number,
  down: number,
): Camera {
  return clampCamera({ x: x - right / scale, y: y - down / scale, scale }, size);
}
