// SPDX-License-Identifier: Apache-2.0
/** The status of the XDP program: its interfaces and its counters. */

import { counters } from "../../base/layout/counters.ts";
import { COUNTER_QUERIES_UDP, COUNTER_XDP_ANSWERS } from "../../base/layout/gen/counters.ts";
import { counterBlock, type Memory } from "../../runtime/dataplane/memory.ts";
import type { Readers } from "../../runtime/dataplane/reader-counts.ts";
import type { XdpStatus } from "../../runtime/dataplane/threads.ts";
import { XDP_OUTCOME_WORDS, XDP_OUTCOMES } from "../../runtime/dataplane/xdp/program.ts";
import type { Family } from "../../runtime/telemetry/metrics.ts";
import type { XdpDocument } from "../../state/documents/documents.ts";
import type { XdpCounts } from "./xdp-part.ts";

const NO_OUTCOMES = new Float64Array(XDP_OUTCOME_WORDS);

/**
 * The reasons why XDP passes a query to the sockets, each with the offset of its counter from the
 * counter of answers.
 */
const PASSED = Object.values(counters).flatMap(({ metric, labels }, word) => {
  const reason = /reason="(.*)"/.exec(labels)?.[1];
  return metric === "azimuth_xdp_passed_total" && reason !== undefined
    ? [{ word: word - COUNTER_XDP_ANSWERS, reason }]
    : [];
});

/**
 * Warns where XDP is configured but not in use. It is no error, because the sockets answer instead.
 */
export function listXdpWarnings(status: XdpStatus | null): readonly string[] {
  if (status === null) return [];
  if (status.refusal !== null) return [`XDP is not used: ${status.refusal}`];
  return status.interfaces.flatMap(({ name, refusal }) =>
    refusal === null ? [] : [`XDP is not used on ${name}: ${refusal}`],
  );
}

function readOutcomes(words: Float64Array, first: number) {
  return {
    answers: words[first]!,
    passed: Object.fromEntries(PASSED.map(({ word, reason }) => [reason, words[first + word]!])),
  };
}

export function readXdpCounts({ shared }: Memory, { readers, xdpReader }: Readers): XdpCounts {
  const queries = readers.map(({ reader }) => counterBlock(shared, reader)[COUNTER_QUERIES_UDP]!);
  return {
    ...readOutcomes(counterBlock(shared, xdpReader!), COUNTER_XDP_ANSWERS),
    socketQueries: queries.reduce((sum, count) => sum + count, 0),
  };
}

/**
 * `reader` is the number of the XDP program's block of counters. It and `status` are null without
 * XDP.
 */
export function buildXdpDocument(
  memory: Memory,
  reader: number | null,
  status: XdpStatus | null,
  recentPart: number | null = null,
): XdpDocument | null {
  if (reader === null || status === null) return null;
  const { mode, refusal, interfaces, outcomes = NO_OUTCOMES } = status;
  return {
    mode,
    refusal,
    recentPart,
    interfaces: interfaces.map((xdpInterface, i) => ({
      ...xdpInterface,
      ...readOutcomes(outcomes, i * XDP_OUTCOMES),
    })),
    ...readOutcomes(counterBlock(memory.shared, reader), COUNTER_XDP_ANSWERS),
  };
}

/**
 * Splits the XDP samples of the counter families into one for each interface, with the label
 * `interface`. The sums do not change. `families` must be in the order of the counters.
 */
export function splitXdpByInterface(
  families: readonly Family[],
  status: XdpStatus | null,
): readonly Family[] {
  if (status === null || status.interfaces.length === 0) return families;

  const { interfaces, outcomes = NO_OUTCOMES } = status;
  return families.map((family, word) => {
    const outcome = word - COUNTER_XDP_ANSWERS;
    if (outcome < 0 || outcome > PASSED.length) return family;

    const samples = family.samples.flatMap((sample) =>
      sample.labels["worker"] !== "xdp"
        ? [sample]
        : interfaces.map(({ name }, i) => ({
            labels: { ...sample.labels, interface: name },
            value: outcomes[i * XDP_OUTCOMES + outcome]!,
          })),
    );
    return { ...family, samples };
  });
}
