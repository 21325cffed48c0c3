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
  /** The effective distance to the place is `km * factor + extraKm`. */
  readonly factor: number;
  readonly extraKm: number;
}

interface Cell {
  /** Indexes of its places. Empty if the cell is divided. */
  readonly places: readonly number[];
  readonly halves: readonly [Cell, Cell] | null;
  /**
   * The bounding box of its places on a sphere of radius 1: the least x, y and z, then the
   * greatest.
   */
  readonly box: readonly number[];
  /** The smallest `factor` and `extraKm` of its places. */
  readonly factor: number;
  readonly extraKm: number;
}

export interface PlaceIndex {
  readonly count: number;
  /** Null without places. */
  readonly root: Cell | null;
}

/** A cell with at most this many places is not divided. */
const CELL_PLACES = 4;
/** The size of a geohash. */
const BITS = 32;
/** Allows for the rounding error of a distance, which is largest near antipodes. */
const SLACK_KM = 0.01;

const RADIANS = Math.PI / 180;

/** Returns 32 interleaved bits. The highest is one of the longitude. */
export function geohash(latitude: number, longitude: number): number {
  return ((spreadBits((longitude + 180) / 360) << 1) | spreadBits((latitude + 90) / 180)) >>> 0;
}

/** Scales a fraction (0 to 1) to 16 bits, and inserts a zero bit before each. */
function spreadBits(fraction: number): number {
  // Each step halves the groups of bits and moves them apart: bytes, nibbles, pairs, single bits.
  let bits = Math.min(0xffff, Math.floor(fraction * 0x10000));
  bits = (bits | (bits << 8)) & 0x00ff00ff;
  bits = (bits | (bits << 4)) & 0x0f0f0f0f;
  bits = (bits | (bits << 2)) & 0x33333333;
  return (bits | (bits << 1)) & 0x55555555;
}

export function indexPlaces(places: readonly Place[]): PlaceIndex {
  const hashes = places.map(({ latitude, longitude }) => geohash(latitude, longitude));
  const sorted = [...places.keys()].sort((a, b) => hashes[a]! - hashes[b]! || a - b);

  // Divides `members` by this bit of their geohashes. They are sorted and share all higher bits, so
  // those with a 0 come first.
  const buildCell = (members: readonly number[], bit: number): Cell => {
    if (members.length <= CELL_PLACES || bit < 0) return buildLeaf(places, members);
    const splitIndex = members.findIndex((place) => ((hashes[place]! >>> bit) & 1) === 1);
    // All members have the same bit: -1 means all zeros, and 0 all ones.
    if (splitIndex <= 0) return buildCell(members, bit - 1);
    return joinCells(
      buildCell(members.slice(0, splitIndex), bit - 1),
      buildCell(members.slice(splitIndex), bit - 1),
    );
  };
  return { count: places.length, root: places.length === 0 ? null : buildCell(sorted, BITS - 1) };
}

function buildLeaf(places: readonly Place[], members: readonly number[]): Cell {
  const points = members.map((place) =>
    toUnitVector(places[place]!.latitude, places[place]!.longitude),
  );
  const corner = (extreme: typeof Math.min): number[] =>
    [0, 1, 2].map((axis) => extreme(...points.map((point) => point[axis]!)));
  return {
    places: members,
    halves: null,
    box: [...corner(Math.min), ...corner(Math.max)],
    factor: Math.min(...members.map((place) => places[place]!.factor)),
    extraKm: Math.min(...members.map((place) => places[place]!.extraKm)),
  };
}

function joinCells(a: Cell, b: Cell): Cell {
  // The first three numbers are minima, and the last three maxima.
  const box = a.box.map((side, i) => (i < 3 ? Math.min : Math.max)(side, b.box[i]!));
  const [factor, extraKm] = [Math.min(a.factor, b.factor), Math.min(a.extraKm, b.extraKm)];
  return { places: [], halves: [a, b], box, factor, extraKm };
}

/** Converts degrees to a point on a sphere of radius 1. */
function toUnitVector(latitude: number, longitude: number): readonly [number, number, number] {
  const distanceFromAxis = Math.cos(latitude * RADIANS);
  return [
    distanceFromAxis * Math.cos(longitude * RADIANS),
    distanceFromAxis * Math.sin(longitude * RADIANS),
    Math.sin(latitude * RADIANS),
  ];
}

/**
 * Returns the `most` smallest sort keys of all places, in ascending order. A key is a number that
 * the caller makes from a place's distance. `keyOf` gives the key of the place with that index.
 * `keyFrom` gives a lower bound for the keys of all places at least that far away.
 */
export function findNearestKeys(
  { root }: PlaceIndex,
  { latitude, longitude }: Pick<Place, "latitude" | "longitude">,
  most: number,
  keyOf: (place: number) => number,
  keyFrom: (km: number) => number,
): readonly number[] {
  const [x, y, z] = toUnitVector(latitude, longitude);
  const bestKeys: number[] = [];

  // No place in the cell has a smaller key. The straight line to the box (the chord) is converted
  // to a distance on the surface.
  const lowerBoundKey = ({ box, factor, extraKm }: Cell): number => {
    const dx = Math.max(0, box[0]! - x, x - box[3]!);
    const dy = Math.max(0, box[1]! - y, y - box[4]!);
    const dz = Math.max(0, box[2]! - z, z - box[5]!);
    const chord = Math.sqrt(dx * dx + dy * dy + dz * dz);
    const km = 2 * EARTH_RADIUS_KM * Math.asin(Math.min(1, chord / 2));
    return keyFrom(Math.max(0, km - SLACK_KM) * factor + extraKm);
  };

  const canImprove = (key: number): boolean => bestKeys.length < most || key < bestKeys[most - 1]!;
  const visit = ({ places, halves }: Cell): void => {
    for (const place of places) {
      const key = keyOf(place);
      if (!canImprove(key)) continue;
      // Insert the key in order. If the list is full, its last key is dropped.
      let position = Math.min(bestKeys.length, most - 1);
      for (; position > 0 && bestKeys[position - 1]! > key; position -= 1)
        bestKeys[position] = bestKeys[position - 1]!;
      bestKeys[position] = key;
    }

    if (halves === null) return;
    const [a, b] = halves;
    const [toA, toB] = [lowerBoundKey(a), lowerBoundKey(b)];
    const isANearer = toA <= toB;
    // The visit of the nearer half may improve `bestKeys` so much that the other half is skipped.
    if (canImprove(Math.min(toA, toB))) visit(isANearer ? a : b);
    if (canImprove(Math.max(toA, toB))) visit(isANearer ? b : a);
  };

  if (root !== null && most > 0) visit(root);
  return bestKeys;
}
