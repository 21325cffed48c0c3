// SPDX-License-Identifier: Apache-2.0
/** The verdicts of the probes for all endpoints. A tick judges only those whose tracks have changed. */

import { getOrCompute } from "../../base/common/remembered.ts";
import { sameValue } from "../../base/common/same-value.ts";
import type { EndpointTargets } from "../health/targets.ts";
import type { Track } from "../health/track.ts";
import { TrackChanges } from "../health/track-changes.ts";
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
  readonly #changes = new TrackChanges();
  #verdicts: readonly EndpointVerdict[] = [];

  constructor({ endpoints, targets }: Judged) {
    this.#targets = endpoints.endpoints.map(({ id }) => targets.endpoints.get(id));
    this.#targets.forEach((endpointTargets, endpoint) => {
      for (const keys of [endpointTargets?.v4, endpointTargets?.v6, endpointTargets?.whole]) {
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
    const keys = this.#changes.take(tracks);
    if (keys === null) return this.#targets.keys();
    return new Set(keys.flatMap((key) => this.#endpointsByKey.get(key) ?? []));
  }
}
