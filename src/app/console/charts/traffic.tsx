// SPDX-License-Identifier: Apache-2.0
/**
 * The traffic section of the overview: charts of the queries over the last hour, day or week, and
 * the lists of the busiest zones, names and networks.
 */

import { useEffect, useMemo, useState } from "preact/hooks";
import { apiCall } from "../../../base/common/api.ts";
import { describeCountedServers } from "../../../base/common/coverage-text.ts";
import type { TrafficDocument } from "../../../state/documents/documents.ts";
import { useQuery } from "../data/address.ts";
import { useMay } from "../data/caller.ts";
import { CLUSTER_SCOPE } from "../data/client.ts";
import { useDocument } from "../data/documents.ts";
import { Missing } from "../parts/coverage.tsx";
import { Switch } from "../parts/form.tsx";
import { Card } from "../parts/layout.tsx";
import { Await } from "../parts/problem.tsx";
import { durationText, microsText, timeText } from "../parts/words.ts";
import { Busiest } from "./busiest.tsx";
import { Chart, type Timeline } from "./chart.tsx";
import { EVENT_KINDS, type Event, groupEventsIntoMarks, transitionToChartEvent } from "./marks.ts";
import {
  buildPopSeries,
  buildQueryTypeSeries,
  buildResponseCodeSeries,
  columnToSeries,
  findTrafficRange,
  perSecondText,
  type Range,
} from "./series.ts";

const SPANS = [
  { value: "hour", title: "Hour", everyMs: 5000 },
  { value: "day", title: "Day", everyMs: 15_000 },
  { value: "week", title: "Week", everyMs: 60_000 },
] as const;
/** As many state transitions as the server keeps. */
const EVENTS_MAX = 4096;

export function Traffic() {
  const may = useMay();
  return (
    <>
      {may("getTraffic") && <History />}
      {may("getBusiest") && <Busiest />}
    </>
  );
}

function History() {
  const [wanted, setSpan] = useQuery("span", "hour");
  const [pop] = useQuery("pop");
  const { value: span, everyMs } = SPANS.find(({ value }) => value === wanted) ?? SPANS[0];
  const traffic = useDocument(
    apiCall("getTraffic", { query: { span, pop, ...CLUSTER_SCOPE } }),
    everyMs,
  );

  const events = useEvents();
  // The time range that the user has zoomed in to; null shows the whole span.
  const [zoomed, zoom] = useState<Range | null>(null);
  useEffect(() => zoom(null), [span]);

  const actions = (
    <>
      {zoomed && (
        <button type="button" class="small" onClick={() => zoom(null)}>
          Zoom out
        </button>
      )}
      <Switch label="Span" choices={SPANS} value={span} onChoose={setSpan} />
    </>
  );
  return (
    <Card title="Traffic" actions={actions}>
      <Await of={traffic}>
        {(data) => <Charts data={data} events={events} zoomed={zoomed} zoom={zoom} />}
      </Await>
    </Card>
  );
}

function useEvents(): readonly Event[] {
  // `after` is the sequence number of the last transition read. It is part of the path, so each
  // advance starts a request for newer ones.
  const [known, setKnown] = useState({ after: 0, events: [] as readonly Event[] });
  const call = apiCall("listTransitions", {
    query: {
      limit: EVENTS_MAX,
      after: known.after,
      kinds: EVENT_KINDS,
    },
  });
  const { data } = useDocument(useMay()("listTransitions") ? call : null);

  useEffect(() => {
    const newTransitions = data?.filter(({ sequence }) => sequence > known.after) ?? [];
    if (newTransitions.length === 0) return;
    const events = [
      ...known.events,
      ...newTransitions.flatMap((transition) => transitionToChartEvent(transition) ?? []),
    ];
    setKnown({ after: newTransitions.at(-1)!.sequence, events: events.slice(-EVENTS_MAX) });
  }, [data]);
  return known.events;
}

interface ChartsProps extends Pick<Timeline, "zoom"> {
  readonly data: TrafficDocument;
  readonly events: readonly Event[];
  readonly zoomed: Range | null;
}

/**
 * The colour of each line, by name. They are kept outside the component, so that the colours last
 * as long as the page.
 */
const popColours = new Map<string, number>();
const typeColours = new Map<string, number>();

function Charts({ data, events, zoomed, zoom }: ChartsProps) {
  const [cursor, point] = useState<Timeline["cursor"]>(null);
  const range = zoomed ?? findTrafficRange(data);
  const marks = useMemo(() => groupEventsIntoMarks(events, range), [events, range.from, range.to]);
  // `coverage` names the servers of a cluster whose traffic is summed. It is missing if the data is
  // that of one server.
  const { timesSecs: times, stepSecs, coverage } = data;
  const timeline = { times, stepSecs, range, marks, cursor, point, zoom };

  const { queries, pops, codes, types, micros } = useMemo(
    () => ({
      queries: [columnToSeries("all queries", "--series-0", data.queriesPerSecond)],
      pops: buildPopSeries(data, popColours),
      codes: buildResponseCodeSeries(data),
      types: buildQueryTypeSeries(data, typeColours),
      micros: [
        columnToSeries("median", "--series-2", data.p50Micros),
        columnToSeries("99 % within", "--series-3", data.p99Micros),
      ],
    }),
    [data],
  );

  const empty =
    times.length === 0 ? "The first values come in a few seconds." : "No queries in this period.";
  const rateChartProps = { timeline, text: perSecondText, empty };
  // The note gives the start of the history only if more than a fiftieth of the span lies before
  // it.
  return (
    <>
      <div class="chart-row">
        <Chart title="Queries per second" series={queries} {...rateChartProps} />
        {pops.length > 0 && (
          <Chart title="Steered answers by POP" series={pops} {...rateChartProps} />
        )}
      </div>
      <div class="chart-row chart-row-small">
        <Chart title="Answers by response code" series={codes} {...rateChartProps} />
        <Chart title="Queries by type" series={types} {...rateChartProps} />
        <Chart
          title="Time to answer"
          series={micros}
          {...rateChartProps}
          text={microsText}
          isLogarithmic
        />
      </div>
      <p class="chart-note">
        {coverage ? `The sum of ${describeCountedServers(coverage)}` : "This server alone"},
        averaged over {durationText(stepSecs)}.
        {coverage && " Answer times are weighted by queries."}
        {times[0]! - stepSecs > data.fromSecs + (data.toSecs - data.fromSecs) / 50 &&
          ` The history begins on ${timeText(new Date(times[0]! * 1000).toISOString())}.`}
        {marks.length > 0 && " Triangles mark events."}
        <span class="chart-mouse"> Drag to zoom.</span>
      </p>
      <Missing coverage={coverage} />
    </>
  );
}
