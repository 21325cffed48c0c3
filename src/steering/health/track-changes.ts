// SPDX-License-Identifier: Apache-2.0
/** Finds the few tracks among thousands that have changed since the last tick. */
import type { Track } from "./track.ts";

/**
 * Whether both are equal in all that verdicts and votes depend on. Most outcomes only confirm a
 * track.
 */
export function areTracksAlike(a: Track | undefined, b: Track | undefined): boolean {
  if (a === b) return true;
  if (a === undefined || b === undefined) return false;
  return (
    a.status === b.status &&
    a.against === b.against &&
    a.since === b.since &&
    a.reason === b.reason &&
    a.recoveredAt === b.recoveredAt &&
    a.abstained === b.abstained &&
    a.noVerdict === b.noVerdict
  );
}

export class TrackChanges {
  /**
   * The keys and tracks of the last call, in the order of the map: a walk is much cheaper than a
   * lookup for each key.
   */
  #keys: string[] | null = null;
  #tracks: Track[] = [];

  /** The keys whose tracks differ from those of the last call. Null at first, and if keys have come or gone. */
  take(
    tracks: ReadonlyMap<string, Track>,
    isSame: (a: Track, b: Track) => boolean = areTracksAlike,
  ): string[] | null {
    const [keys, known] = [this.#keys, this.#tracks];
    const changed: string[] = [];
    let hasSameKeys = tracks.size === keys?.length;
    let i = 0;
    tracks.forEach((track, key) => {
      hasSameKeys &&= key === keys![i];
      if (hasSameKeys && track !== known[i]) {
        if (!isSame(track, known[i]!)) changed.push(key);
        known[i] = track;
      }
      i += 1;
    });
    if (hasSameKeys) return changed;

    this.#keys = [...tracks.keys()];
    this.#tracks = [...tracks.values()];
    return null;
  }
}
