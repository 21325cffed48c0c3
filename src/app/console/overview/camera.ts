// SPDX-License-Identifier: Apache-2.0
/** Which part of the world the map shows. */
import { MAP_HEIGHT, MAP_WIDTH, type Point } from "./projection.ts";

/** Pixels. */
export interface Size {
  readonly width: number;
  readonly height: number;
}

/** The point of the map in the middle of the picture, and the pixels of one unit. */
export interface Camera extends Point {
  readonly scale: number;
}

/** Enough to tell POPs of neighbouring cities apart. */
const SCALE_MAX = 60;
/** Units around the POPs that a fitted picture shows at least. */
const SPAN_MIN = 150;
/** Of the width and the height. Names and clients need the rest. */
const FILL = { width: 0.84, height: 0.72 };

export function toPixels({ x, y, scale }: Camera, size: Size, point: Point): Point {
  return { x: size.width / 2 + (point.x - x) * scale, y: size.height / 2 + (point.y - y) * scale };
}

export function toUnits({ x, y, scale }: Camera, size: Size, pixel: Point): Point {
  return { x: x + (pixel.x - size.width / 2) / scale, y: y + (pixel.y - size.height / 2) / scale };
}

const clamp = (value: number, least: number, most: number): number =>
  Math.min(most, Math.max(least, value));

const scaleWithin = (scale: number, { width, height }: Size): number =>
  clamp(scale, Math.min(width / MAP_WIDTH, height / MAP_HEIGHT), SCALE_MAX);

/** The nearest camera that does not leave the world. */
export function within(camera: Camera, size: Size): Camera {
  const scale = scaleWithin(camera.scale, size);
  const along = (at: number, pixels: number, whole: number): number => {
    const half = Math.min(pixels / scale, whole) / 2;
    return clamp(at, half, whole - half);
  };
  return {
    x: along(camera.x, size.width, MAP_WIDTH),
    y: along(camera.y, size.height, MAP_HEIGHT),
    scale,
  };
}

/** Shows all points; without any, the world. */
export function fit(points: readonly Point[], size: Size, spanMin = SPAN_MIN): Camera {
  if (points.length === 0) return within({ x: 0, y: 0, scale: 0 }, size);
  const [xs, ys] = [points.map(({ x }) => x), points.map(({ y }) => y)];
  const [left, right] = [Math.min(...xs), Math.max(...xs)];
  const [top, bottom] = [Math.min(...ys), Math.max(...ys)];
  const scale = Math.min(
    (FILL.width * size.width) / Math.max(right - left, spanMin),
    (FILL.height * size.height) / Math.max(bottom - top, spanMin),
  );
  return within({ x: (left + right) / 2, y: (top + bottom) / 2, scale }, size);
}

/** What is at `pixel` stays there. */
export function zoomed(camera: Camera, size: Size, factor: number, pixel?: Point): Camera {
  const fixed = pixel === undefined ? camera : toUnits(camera, size, pixel);
  const scale = scaleWithin(camera.scale * factor, size);
  const part = camera.scale / scale;
  const [x, y] = [fixed.x + (camera.x - fixed.x) * part, fixed.y + (camera.y - fixed.y) * part];
  return within({ x, y, scale }, size);
}

/** The picture moves by so many pixels. */
export function panned({ x, y, scale }: Camera, size: Size, right: number, down: number): Camera {
  return within({ x: x - right / scale, y: y - down / scale, scale }, size);
}
