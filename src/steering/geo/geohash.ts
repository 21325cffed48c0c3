// SPDX-License-Identifier: Apache-2.0
/**
 * Finds the nearest of many places without examining all of them.
 *
 * A geohash interleaves the bits of longitude and latitude, so places with a common prefix are in
 * one cell of a grid. When places are sorted by it, those of a cell are adjacent, and each further
 * bit divides the cell in two. A search examines the nearer half first, and skips every cell that
 * cannot contain a nearer place than the best so far.
 *
 * The minimum distance of a cell is computed from the three-dimensional box around its places, not
 * from their degrees. So the date line and the poles need no special cases.
 */
import { EARTH_RADIUS_KM } from "./distance.ts";

export interface Place {
  readonly latitude: number;
  readonly longitude: number;
  /** A distance to it is multiplied by this, and then this is added. */
  readonly factor: number;
  readonly extraKm: number;
}

interface Cell {
  /** Numbers of its places; none if it is cut in two. */
  readonly places: readonly number[];
  readonly halves: readonly [Cell, Cell] | null;
  /** Around its places on a sphere of radius 1: the least x, y and z, then the greatest. */
  readonly box: readonly number[];
  /** The least of its places. */
  readonly factor: number;
  readonly extraKm: number;
}

export interface PlaceIndex {
  readonly count: number;
  /** Null without places. */
  readonly root: Cell | null;
}

/** Places of a cell that is not cut any more. */
const CELL_PLACES = 4;
const BITS = 32;
/** Near antipodes the digits of a distance end before this. */
const SLACK_KM = 0.01;

const RADIANS = Math.PI / 180;

/** 32 bits, the first is one of longitude. */
export function geohash(latitude: number, longitude: number): number {
  return ((spread((longitude + 180) / 360) << 1) | spread((latitude + 90) / 180)) >>> 0;
}

/** 16 bits of a part of 1, with a gap behind each. */
function spread(part: number): number {
  let bits = Math.min(0xffff, Math.floor(part * 0x10000));
  bits = (bits | (bits << 8)) & 0x00ff00ff;
  bits = (bits | (bits << 4)) & 0x0f0f0f0f;
  bits = (bits | (bits << 2)) & 0x33333333;
  return (bits | (bits << 1)) & 0x55555555;
}

export function indexPlaces(places: readonly Place[]): PlaceIndex {
  const hashes = places.map(({ latitude, longitude }) => geohash(latitude, longitude));
  const sorted = [...places.keys()].sort((a, b) => hashes[a]! - hashes[b]! || a - b);
  const cut = (own: readonly number[], bit: number): Cell => {
    if (own.length <= CELL_PLACES || bit < 0) return leafOf(places, own);
    const from = own.findIndex((place) => ((hashes[place]! >>> bit) & 1) === 1);
    if (from <= 0) return cut(own, bit - 1);
    return join(cut(own.slice(0, from), bit - 1), cut(own.slice(from), bit - 1));
  };
  return { count: places.length, root: places.length === 0 ? null : cut(sorted, BITS - 1) };
}

function leafOf(places: readonly Place[], own: readonly number[]): Cell {
  const points = own.map((place) => pointOf(places[place]!.latitude, places[place]!.longitude));
  const side = (most: typeof Math.min): number[] =>
    [0, 1, 2].map((axis) => most(...points.map((point) => point[axis]!)));
  return {
    places: own,
    halves: null,
    box: [...side(Math.min), ...side(Math.max)],
    factor: Math.min(...own.map((place) => places[place]!.factor)),
    extraKm: Math.min(...own.map((place) => places[place]!.extraKm)),
  };
}

function join(a: Cell, b: Cell): Cell {
  const box = a.box.map((side, i) => (i < 3 ? Math.min : Math.max)(side, b.box[i]!));
  const [factor, extraKm] = [Math.min(a.factor, b.factor), Math.min(a.extraKm, b.extraKm)];
  return { places: [], halves: [a, b], box, factor, extraKm };
}

/** On a sphere of radius 1. */
function pointOf(latitude: number, longitude: number): readonly [number, number, number] {
  const flat = Math.cos(latitude * RADIANS);
  return [
    flat * Math.cos(longitude * RADIANS),
    flat * Math.sin(longitude * RADIANS),
    Math.sin(latitude * RADIANS),
  ];
}

/**
 * Up to `most` keys of places, the least first. `keyOf` gives the key of a place, `keyFrom` one that no
 * place so far away is below.
 */
export function nearestKeys(
  { root }: PlaceIndex,
  { latitude, longitude }: Pick<Place, "latitude" | "longitude">,
  most: number,
  keyOf: (place: number) => number,
  keyFrom: (km: number) => number,
): readonly number[] {
  const [x, y, z] = pointOf(latitude, longitude);
  const found: number[] = [];
  const leastKey = ({ box, factor, extraKm }: Cell): number => {
    const dx = Math.max(0, box[0]! - x, x - box[3]!);
    const dy = Math.max(0, box[1]! - y, y - box[4]!);
    const dz = Math.max(0, box[2]! - z, z - box[5]!);
    const chord = Math.sqrt(dx * dx + dy * dy + dz * dz);
    const km = 2 * EARTH_RADIUS_KM * Math.asin(Math.min(1, chord / 2));
    return keyFrom(Math.max(0, km - SLACK_KM) * factor + extraKm);
  };
  const isOpen = (key: number): boolean => found.length < most || key < found[most - 1]!;
  const visit = ({ places, halves }: Cell): void => {
    for (const place of places) {
      const key = keyOf(place);
      if (!isOpen(key)) continue;
      let at = Math.min(found.length, most - 1);
      for (; at > 0 && found[at - 1]! > key; at -= 1) found[at] = found[at - 1]!;
      found[at] = key;
    }
    if (halves === null) return;
    const [a, b] = halves;
    const [toA, toB] = [leastKey(a), leastKey(b)];
    const isFirst = toA <= toB;
    if (isOpen(Math.min(toA, toB))) visit(isFirst ? a : b);
    if (isOpen(Math.max(toA, toB))) visit(isFirst ? b : a);
  };
  if (root !== null && most > 0) visit(root);
  return found;
}
