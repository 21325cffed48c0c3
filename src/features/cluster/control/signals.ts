// SPDX-License-Identifier: Apache-2.0
/**
 * A digest of the signals that decide answers beside the configuration, for `azimuth fleet`.
 *
 * Signals change at any time, and reach the servers one after the other. So there is a digest only while
 * they have stayed the same for SETTLED_MS: two servers that both have one must have the same.
 * Loads never rest, and are left out.
 */
import { hash } from "node:crypto";
import type { CoreView } from "../../../reconciler/core/state.ts";
import { followOtherFamily } from "../../../steering/planning/families.ts";
import { type MeasuredLatencies, served } from "../../../steering/planning/state.ts";

/** Longer than a server needs to learn of a change and to report it, also through a relay. Milliseconds. */
export const SETTLED_MS = 15_000;
const CHECK_MS = 1000;

/** The function that it returns is to be called with each tick. */
export function watchSignals(core: CoreView): (now: number) => string | undefined {
  let [digest, since, checkedAt] = ["", 0, Number.NEGATIVE_INFINITY];
  return (now) => {
    if (now >= checkedAt + CHECK_MS) {
      const next = signalsDigest(core);
      // After a gap it is not known to have stayed the same.
      if (next !== digest || now > checkedAt + SETTLED_MS) [digest, since] = [next, now];
      checkedAt = now;
    }
    return now >= since + SETTLED_MS ? digest : undefined;
  };
}

function signalsDigest(core: CoreView): string {
  const { endpoints, byProbes, drains } = served(core);
  const failed = followOtherFamily(endpoints, byProbes).flatMap((verdict, i) => {
    const { status, v4, v6, downFor = {} } = verdict;
    // What is unknown serves too, and one server may have probed what another cannot.
    const down = [v4 ?? v6 ?? status, v6 ?? v4 ?? status].map((one) => one === "down");
    const places = Object.keys(downFor).filter((place) => downFor[place]!.families !== 0);
    if (!down.includes(true) && places.length === 0) return [];
    return `${endpoints.endpoints[i]!.id} ${down} ${places.sort()}`;
  });
  const unreached = core.unreached.map(({ map, region, destination }) => [
    map,
    region,
    destination,
  ]);
  return digestOf([failed, [...drains].sort(), unreached, latenciesDigest(core.measured)]);
}

const digests = new WeakMap<MeasuredLatencies, string>();

function latenciesDigest(measured: MeasuredLatencies): string {
  if (!digests.has(measured)) {
    const lines = [measured.browsers, measured.agents].map((matrix) =>
      [...matrix].flatMap(([map, pairs]) => [...pairs].map((one) => `${map} ${one}`)).sort(),
    );
    digests.set(measured, digestOf(lines));
  }
  return digests.get(measured)!;
}

const digestOf = (value: unknown): string => hash("sha256", JSON.stringify(value)).slice(0, 16);
