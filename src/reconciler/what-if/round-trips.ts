// SPDX-License-Identifier: Apache-2.0
/** Judges the choice of POPs by round trips that the operator has measured. */
import { textOf } from "../../base/common/text.ts";
import { readRegular } from "../../base/system/file.ts";
import type { Refusal } from "../../runtime/terminal/actions.ts";
import type { RoundTrips } from "../../state/documents/databases.ts";
import { percentileOf, readMeasurements } from "../../steering/geo/latency.ts";
import { networkAround } from "../../steering/geo/resolvers.ts";
import { LATENCY_SIZE_MAX } from "../compile/map.ts";
import type { TrialAnswer } from "./trial-answers.ts";

export interface MeasuredNetwork {
  readonly address: Uint8Array;
  /** The median for each POP. */
  readonly ms: ReadonlyMap<string, number>;
}

export function readRoundTrips(file: string, pops: ReadonlySet<string>) {
  const octets = readRegular(file, LATENCY_SIZE_MAX);
  if (typeof octets === "string") return { error: `${file}: ${octets}` } satisfies Refusal;
  const all = new Map<string, { address: Uint8Array; byPop: Map<string, number[]> }>();
  const { skipped, firstSkipped, why } = readMeasurements(
    textOf(octets),
    pops,
    (octets, pop, ms) => {
      const address = networkAround({ family: octets.length === 4 ? 4 : 6, octets }).octets;
      const network = all.get(address.join()) ?? { address, byPop: new Map<string, number[]>() };
      all.set(address.join(), network);
      if (!network.byPop.get(pop)?.push(ms)) network.byPop.set(pop, [ms]);
    },
  );
  const first = `line ${firstSkipped}: ${why}`;
  if (all.size === 0)
    return {
      error: `${file} has no line with an address, a POP and milliseconds${skipped > 0 ? `; ${first}` : ""}`,
    };
  const networks = Array.from(all.values(), ({ address, byPop }): MeasuredNetwork => {
    return { address, ms: new Map([...byPop].map(([pop, ms]) => [pop, percentileOf(ms, 0.5)])) };
  });
  return {
    networks,
    warnings: skipped === 0 ? [] : [`${file}: lines left out: ${skipped}; ${first}`],
  };
}

interface Side {
  readonly ask: (address: Uint8Array) => TrialAnswer;
  /** The POPs of its pools. */
  readonly pops: ReadonlySet<string>;
}

/** Networks count only if they have measured all POPs that they get, before and after. */
export function compareRoundTrips(
  networks: readonly MeasuredNetwork[],
  sides: readonly Side[],
): RoundTrips {
  const sums = { ms: [0, 0] as [number, number], lostMs: [0, 0] as [number, number] };
  let count = 0;
  for (const { address, ms } of networks) {
    const got = sides.map(({ ask }) => {
      const { parts } = ask(address);
      return (
        parts.reduce((sum, { pop }) => sum + (ms.get(pop ?? "") ?? Number.NaN), 0) / parts.length
      );
    });
    if (got.some(Number.isNaN)) continue;
    count += 1;
    for (const [i, { pops }] of sides.entries()) {
      const best = Math.min(
        got[i]!,
        ...[...ms].flatMap(([pop, one]) => (pops.has(pop) ? one : [])),
      );
      sums.ms[i]! += got[i]!;
      sums.lostMs[i]! += got[i]! - best;
    }
  }
  const mean = ([before, after]: readonly [number, number]) =>
    [before / (count || 1), after / (count || 1)] as const;
  return {
    networks: count,
    unmeasured: networks.length - count,
    ms: mean(sums.ms),
    lostMs: mean(sums.lostMs),
  };
}
