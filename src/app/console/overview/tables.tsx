// SPDX-License-Identifier: Apache-2.0
/** The table of POPs, and the table of where clients go. */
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
import { endpointsText, isTrouble, type Pop, rankOf, STATES } from "./pop-state.ts";

const PAGE = 10;

function forcedText({ state, author, reason, until }: ForcedStatus): string {
  const what = state === "draining" ? "drained" : `forced ${state}`;
  const end = until === null ? "" : `, until ${timeText(until)}`;
  return `${what}${author && ` by ${author}`}${reason && `: ${reason}`}${end}`;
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
        const order = forced.get(`pop:${pop}`);
        return (
          <>
            <Badge tone={STATES[state].tone}>{STATES[state].title}</Badge>{" "}
            {endpoints.total > 0 && <span class="overview-note">{endpointsText(endpoints)}</span>}
            {order && <p class="overview-note">{forcedText(order)}</p>}
          </>
        );
      },
      sortBy: ({ state }) => -rankOf(state),
    },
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
    // The busiest are on the first page, but by name: rows that change places cannot be read.
    const busy = pops.toSorted((a, b) => (b.answersPerSecond ?? 0) - (a.answersPerSecond ?? 0));
    const first = new Set(busy.slice(0, PAGE));
    const order = (one: Pop): number => 2 * rankOf(one.state) + (first.has(one) ? 0 : 1);
    return pops
      .filter(({ pop, state }) => `${pop} ${state}`.toLowerCase().includes(find.toLowerCase()))
      .sort((a, b) => order(a) - order(b));
  }, [pops, find]);
  const search = <Search label="Find a POP or state" value={find} onSearch={setFind} />;
  return (
    <Card title="POPs" actions={(pops.length > PAGE || find !== "") && search}>
      <Table
        key={find}
        label="POPs"
        columns={popColumns(steered)}
        rows={rows}
        keyOf={({ pop }) => pop}
        toneOf={({ state }) => (isTrouble(state) ? STATES[state].tone : "")}
        empty="No POP matches."
        pageSize={PAGE}
      />
    </Card>
  );
}

/** A line breaks only between two POPs. */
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
      cell: (one) => <ExplainLink policy={policy} clients={one} />,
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

/** `regions`: how many the policy has. Of a large map the server lists only some. */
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
        pageSize={PAGE}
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
