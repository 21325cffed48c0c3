// SPDX-License-Identifier: Apache-2.0
/**
 * Computes a digest of the signals, by which `azimuth fleet` compares servers. Signals are the
 * run-time inputs that decide answers besides the configuration: health, drains, reachability and
 * measured latencies.
 *
 * Signals change at any time, and reach the servers one after the other. So a server has a digest
 * only after they have stayed the same for SETTLED_MS; two servers that both have one must then
 * agree. Loads change all the time, and are left out.
 */
import { hash } from "node:crypto";
import type { CoreView } from "../../../reconciler/core/state.ts";
import { followOtherFamily } from "../../../steering/planning/families.ts";
import { type MeasuredLatencies, servingConfiguration } from "../../../steering/planning/state.ts";

/** Longer than a server needs to learn of a change and to report it, also through a relay. Milliseconds. */
export const SETTLED_MS = 15_000;
const CHECK_MS = 1000;

/**
 * Returns a function to call with each tick. It returns the digest, or undefined until the signals
 * have settled.
 */
export function watchSignals(core: CoreView): (now: number) => string | undefined {
  let [digest, since, checkedAt] = ["", 0, Number.NEGATIVE_INFINITY];
  return (now) => {
    if (now >= checkedAt + CHECK_MS) {
      const next = digestSignals(core);
      // After a long gap between checks, the signals may have changed unnoticed.
      if (next !== digest || now > checkedAt + SETTLED_MS) [digest, since] = [next, now];
      checkedAt = now;
    }
    return now >= since + SETTLED_MS ? digest : undefined;
  };
}

function digestSignals(core: CoreView): string {
  const { endpoints, byProbes, drains } = servingConfiguration(core);
  const failed = followOtherFamily(endpoints, byProbes).flatMap((verdict, i) => {
    const { status, v4, v6, downFor = {} } = verdict;
    // An unknown endpoint is served like a healthy one, and one server may have probed what another
    // cannot. So only "down" is compared.
    const down = [v4 ?? v6 ?? status, v6 ?? v4 ?? status].map(
      (familyStatus) => familyStatus === "down",
    );
    const places = Object.keys(downFor).filter((place) => downFor[place]!.families !== 0);
    if (!down.includes(true) && places.length === 0) return [];
    return `${endpoints.endpoints[i]!.id} ${down} ${places.sort()}`;
  });

  const unreached = core.unreached.map(({ map, region, destination }) => [
    map,
    region,
    destination,
  ]);
  return digestJson([failed, [...drains].sort(), unreached, digestLatencies(core.measured)]);
}

const digests = new WeakMap<MeasuredLatencies, string>();

function digestLatencies(measured: MeasuredLatencies): string {
  if (!digests.has(measured)) {
    const lines = [measured.browsers, measured.agents].map((matrix) =>
      [...matrix].flatMap(([map, pairs]) => [...pairs].map((pair) => `${map} ${pair}`)).sort(),
    );
    digests.set(measured, digestJson(lines));
  }
  return digests.get(measured)!;
}

const digestJson = (value: unknown): string => hash("sha256", JSON.stringify(value)).slice(0, 16);
