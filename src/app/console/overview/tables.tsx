// SPDX-License-Identifier: Apache-2.0
/**
 * The two tables below the map of the overview: the POPs with their health and load, and the client
 * regions with the POPs that they are steered to.
 */
import { useMemo, useState } from "preact/hooks";
import type { ForcedStatus } from "../../../state/documents/documents.ts";
import { href, useQuery } from "../data/address.ts";
import { Search } from "../parts/form.tsx";
import { Card } from "../parts/layout.tsx";
import { type Column, Table } from "../parts/table.tsx";
import { Badge, Bar } from "../parts/values.tsx";
import { numberText, rateText, timeText, whyText } from "../parts/words.ts";
import { type Clients, findClients, targetText } from "./clients.ts";
import { ExplainLink, Force, type Steered } from "./panel.tsx";
import { endpointsText, isTrouble, POP_STATES, type Pop, rankPopState } from "./pop-state.ts";

const ROWS_PER_PAGE = 10;

function forcedText({ state, author, reason, until }: ForcedStatus): string {
  const stateWords = state === "draining" ? "drained" : `forced ${state}`;
  const end = until === null ? "" : `, until ${timeText(until)}`;
  return `${stateWords}${author && ` by ${author}`}${reason && `: ${reason}`}${end}`;
}

function popColumns({ pops, forced }: Steered): readonly (Column<Pop> | false)[] {
  return [
    {
      title: "POP",
      kind: "name",
      cell: ({ pop }) => <a href={href(["steering", "pops", pop])}>{pop}</a>,
      sortBy: ({ pop }) => pop,
    },
    {
      title: "Health",
      cell({ pop, state, endpoints }) {
        const forcedState = forced.get(`pop:${pop}`);
        return (
          <>
            <Badge tone={POP_STATES[state].tone}>{POP_STATES[state].title}</Badge>{" "}
            {endpoints.total > 0 && <span class="overview-note">{endpointsText(endpoints)}</span>}
            {forcedState && <p class="overview-note">{forcedText(forcedState)}</p>}
          </>
        );
      },
      sortBy: ({ state }) => -rankPopState(state),
    },
    /** `fullRatio` is the load of a POP: 1 at its limit, and null if it is not known. */
    pops.some(({ fullRatio }) => fullRatio !== null) && {
      title: "Load",
      cell: ({ fullRatio, state }) =>
        fullRatio !== null && (
          <Bar part={fullRatio} tone={fullRatio >= 1 ? "bad" : state === "full" ? "warn" : ""} />
        ),
      sortBy: ({ fullRatio }) => fullRatio ?? -1,
    },
    {
      title: "Answers",
      kind: "number",
      cell: ({ answersPerSecond }) => rateText(answersPerSecond),
      sortBy: ({ answersPerSecond }) => answersPerSecond ?? 0,
    },
    { title: "Actions", kind: "actions", cell: ({ pop }) => <Force pop={pop} forced={forced} /> },
  ];
}

export function PopTable({ steered }: { steered: Steered }) {
  const { pops } = steered;
  const [find, setFind] = useState("");
  const rows = useMemo(() => {
    // Sorted by state. Within a state, the ten busiest POPs of all come before the others. Apart
    // from that the order by name stays, because rows that keep changing places cannot be read.
    const byTraffic = pops.toSorted(
      (a, b) => (b.answersPerSecond ?? 0) - (a.answersPerSecond ?? 0),
    );
    const busiest = new Set(byTraffic.slice(0, ROWS_PER_PAGE));
    const order = (pop: Pop): number => 2 * rankPopState(pop.state) + (busiest.has(pop) ? 0 : 1);
    return pops
      .filter(({ pop, state }) => `${pop} ${state}`.toLowerCase().includes(find.toLowerCase()))
      .sort((a, b) => order(a) - order(b));
  }, [pops, find]);

  const search = <Search label="Find a POP or state" value={find} onSearch={setFind} />;
  return (
    <Card title="POPs" actions={(pops.length > ROWS_PER_PAGE || find !== "") && search}>
      <Table
        key={find}
        label="POPs"
        columns={popColumns(steered)}
        rows={rows}
        keyOf={({ pop }) => pop}
        toneOf={({ state }) => (isTrouble(state) ? POP_STATES[state].tone : "")}
        empty="No POP matches."
        pageSize={ROWS_PER_PAGE}
      />
    </Card>
  );
}

/** Lists the POPs of a region so that a line breaks only between two POPs. */
function Targets({ to }: Pick<Clients, "to">) {
  return (
    <>
      {targetText(to)
        .split(/(?<=,) /)
        .flatMap((text, i) => [i > 0 && " ", <span class="nowrap">{text}</span>])}
    </>
  );
}

function clientColumns(policy: string): readonly Column<Clients>[] {
  return [
    {
      title: "Region",
      kind: "name",
      cell: (clients) => <ExplainLink policy={policy} clients={clients} />,
      sortBy: ({ name }) => name,
    },
    { title: "Goes to", cell: ({ to }) => <Targets to={to} />, sortBy: ({ to }) => targetText(to) },
    { title: "Why", cell: ({ to, tone }) => <span class={tone || "soft"}>{whyText(to)}</span> },
    {
      title: "Queries",
      kind: "number",
      cell: ({ rate }) => rateText(rate),
      sortBy: ({ rate }) => rate,
    },
  ];
}

/**
 * `regions` is the number of regions that the policy has. For a large map the server lists only
 * some of them.
 */
export function ClientTable({ steered, regions }: { steered: Steered; regions: number }) {
  const { policy, clients } = steered;
  const [find, setFind] = useQuery("find");
  const rows = useMemo(() => findClients(clients, find), [clients, find]);
  const empty = (
    <>
      No listed region matches.{" "}
      <a href={href(["steering", "explain"], { policy, region: find })}>Try it in Explain</a>
    </>
  );

  return (
    <Card
      title="Where clients go"
      actions={<Search label="Find a country or region" value={find} onSearch={setFind} />}
    >
      <Table
        key={`${policy} ${find}`}
        label="Where clients go"
        columns={clientColumns(policy)}
        rows={rows}
        keyOf={({ region }) => region}
        toneOf={({ tone }) => (tone === "bad" ? tone : "")}
        empty={empty}
        pageSize={ROWS_PER_PAGE}
      />
      {regions > clients.length && (
        <p class="hint">
          {numberText(clients.length)} of {numberText(regions)} regions are listed. Explain finds
          the others.
        </p>
      )}
    </Card>
  );
}
