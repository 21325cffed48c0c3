// SPDX-License-Identifier: Apache-2.0
/**
 * Guesses the country of a point from the nearest landmark. It is only as exact as the areas of
 * routes.ts need: Vienna may be taken for German, but San Diego not for Mexican. Landmarks are the
 * few cities and airports that give the right area for all others, so no thread has to read the
 * whole list of places.
 */
import { LANDMARKS } from "./gen/landmarks.ts";
import type { Point } from "./regions.ts";

export interface Landmarks {
  readonly countries: string[];
  /** Three numbers for each landmark: its unit vector from the centre of the Earth. */
  readonly vectors: number[];
}

let builtInLandmarks: Landmarks | undefined;

export function guessCountry(point: Point, landmarks?: Landmarks): string {
  const { countries, vectors } = landmarks ?? (builtInLandmarks ??= readLandmarks());
  const [x, y, z] = toVector(point);

  let nearest = 0;
  let highestCosine = -1;
  for (let i = 0; i < countries.length; i += 1) {
    const cosine = x * vectors[3 * i]! + y * vectors[3 * i + 1]! + z * vectors[3 * i + 2]!;
    if (cosine <= highestCosine) continue;
    nearest = i;
    highestCosine = cosine;
  }
  return countries[nearest] ?? "";
}

export function addLandmark(landmarks: Landmarks, country: string, point: Point): void {
  landmarks.countries.push(country);
  landmarks.vectors.push(...toVector(point));
}

function readLandmarks(): Landmarks {
  const landmarks: Landmarks = { countries: [], vectors: [] };
  for (const line of LANDMARKS.trim().split("\n")) {
    const [country, ...points] = line.split(" ");
    for (const point of points) {
      const [latitude = 0, longitude = 0] = point.split(",").map(Number);
      addLandmark(landmarks, country!, { latitude, longitude });
    }
  }
  return landmarks;
}

function toVector({ latitude, longitude }: Point): [number, number, number] {
  const [phi, lambda] = [(latitude * Math.PI) / 180, (longitude * Math.PI) / 180];
  return [Math.cos(phi) * Math.cos(lambda), Math.cos(phi) * Math.sin(lambda), Math.sin(phi)];
}
