// SPDX-License-Identifier: Apache-2.0
/** The verdicts of the probes for all endpoints. A tick judges only those whose tracks have changed. */
import { getOrCompute } from "../base/remembered.ts";
import { sameValue } from "../base/same-value.ts";
import type { EndpointTargets } from "../health/targets.ts";
import type { Track } from "../health/track.ts";
import { type EndpointVerdict, judgeEndpoint, VERDICT_UNPROBED } from "../health/verdict.ts";
import type { Judged } from "./state.ts";

type Tracks = ReadonlyMap<string, Track>;

/** By the targets of a configuration, which come together with its index of endpoints. */
const judges = new WeakMap<object, ProbeJudge>();

/** By endpoint index. The list stays the same object until a verdict changes. */
export function judgeByProbes(judged: Judged, tracks: Tracks): readonly EndpointVerdict[] {
  return getOrCompute(judges, judged.targets, () => new ProbeJudge(judged)).update(tracks);
}

class ProbeJudge {
  readonly #targets: readonly (EndpointTargets | undefined)[];
  readonly #endpointsByKey = new Map<string, number[]>();
  /** Of the last call, in the order of the map: a walk is much cheaper than a lookup for each key. */
  #keys: string[] = [];
  #tracks: Track[] = [];
  #verdicts: readonly EndpointVerdict[] = [];

  constructor({ endpoints, targets }: Judged) {
    this.#targets = endpoints.endpoints.map(({ id }) => targets.endpoints.get(id));
    this.#targets.forEach((own, endpoint) => {
      for (const keys of [own?.v4, own?.v6, own?.whole]) {
        for (const key of keys ?? [])
          getOrCompute(this.#endpointsByKey, key, () => []).push(endpoint);
      }
    });
  }

  update(tracks: Tracks): readonly EndpointVerdict[] {
    let next: EndpointVerdict[] | undefined;
    for (const endpoint of this.#listDueEndpoints(tracks)) {
      const targets = this.#targets[endpoint];
      const verdict = targets === undefined ? VERDICT_UNPROBED : judgeEndpoint(targets, tracks);
      if (sameValue(verdict, this.#verdicts[endpoint])) continue;

      next ??= [...this.#verdicts];
      next[endpoint] = verdict;
    }
    this.#verdicts = next ?? this.#verdicts;
    return this.#verdicts;
  }

  #listDueEndpoints(tracks: Tracks): Iterable<number> {
    const due = new Set<number>();
    let hasSameKeys = tracks.size === this.#keys.length && this.#verdicts.length > 0;
    let i = 0;
    tracks.forEach((track, key) => {
      hasSameKeys &&= key === this.#keys[i];
      // Most outcomes only confirm a track, and no verdict depends on their times.
      if (hasSameKeys && !sameValue(track, this.#tracks[i], "seenAt", "rttMs")) {
        for (const endpoint of this.#endpointsByKey.get(key) ?? []) due.add(endpoint);
      }
      this.#tracks[i] = track;
      i += 1;
    });
    if (hasSameKeys) return due;

    this.#keys = [...tracks.keys()];
    this.#tracks = [...tracks.values()];
    return this.#targets.keys();
  }
}
