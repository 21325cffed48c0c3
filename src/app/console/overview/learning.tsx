// SPDX-License-Identifier: Apache-2.0
/**
 * The overview's card of measured latencies. For each region of the selected policy it compares the
 * POP that the map chooses with the fastest measured one.
 */
import { apiCall } from "../../../base/common/api.ts";
import { describeRegion, formatMs } from "../../../base/common/learning-text.ts";
import type { LearnedRegion, Learning } from "../../../state/documents/schema-learning.ts";
import { useDocument } from "../data/documents.ts";
import { Card } from "../parts/layout.tsx";
import { type Column, Table } from "../parts/table.tsx";
import { regionText } from "../parts/words.ts";

const POLL_INTERVAL_MS = 15_000;

/**
 * Polls the measurements of a policy; undefined if there are none. For a policy with shares, it
 * returns those of the first measured branch.
 */
export function useLearning(policy: string): Learning | undefined {
  const call = policy === "" ? null : apiCall("getLearning", { query: { policy } });
  const { data, isOutdated } = useDocument(call, POLL_INTERVAL_MS);
  return isOutdated ? undefined : data?.policies.find(({ regions }) => regions.length > 0);
}

export function LearningCard({ learning }: { learning: Learning }) {
  const { policy, isInForce, regions, popsWithoutAgent } = learning;
  const columns: readonly Column<LearnedRegion>[] = [
    { title: "Region", kind: "name", cell: ({ region }) => regionText(region) },
    { title: "By the map", cell: ({ mapPop }) => mapPop },
    { title: "Fastest", cell: ({ bestPop }) => bestPop },
    {
      title: "Latency",
      kind: "number",
      cell: ({ bestMs }) => formatMs(bestMs),
      sortBy: ({ bestMs }) => bestMs,
    },
    {
      title: "Gain",
      kind: "number",
      cell: ({ gainMs }) => (gainMs === null ? "–" : formatMs(gainMs)),
      sortBy: ({ gainMs }) => gainMs ?? -1,
    },
    { title: "Note", cell: (region) => describeRegion(region, isInForce) },
  ];

  return (
    <Card title={`Measured latencies of ${policy}`}>
      {popsWithoutAgent.length > 0 && (
        <p class="hint">
          POPs that are not tried, because no agent reports latencies: {popsWithoutAgent.join(", ")}
        </p>
      )}
      <Table
        label="Measured regions"
        columns={columns}
        rows={regions}
        keyOf={({ region }) => region}
        toneOf={({ isSlow }) => (isSlow ? "warn" : "")}
        empty="No region has enough measurements yet."
        pageSize={10}
      />
    </Card>
  );
}
