// SPDX-License-Identifier: Apache-2.0
/**
 * The table of endpoints with their status, load and actions. The tab "Endpoints" shows it, and so
 * do the pages of pools and POPs.
 */
import { apiCall, type QueryOf } from "../../../base/common/api.ts";
import type { EndpointStatus } from "../../../state/documents/documents.ts";
import { useQuery } from "../data/address.ts";
import { useDocument } from "../data/documents.ts";
import { Select } from "../parts/form.tsx";
import { Card } from "../parts/layout.tsx";
import type { Column } from "../parts/table.tsx";
import { Ago, Badge, useNow } from "../parts/values.tsx";
import { countText, idText, numberText, type Tone, timeText, toneOfState } from "../parts/words.ts";
import { ForceButton } from "../preview/force.tsx";
import { Find, Load, PagedTable, ResourceLink } from "./frame.tsx";
import { AddMachineButton } from "./machine.tsx";
import { EditButton, NewButton } from "./origin.tsx";
import { answerTexts, listEndpointFindings } from "./words.ts";

const STRIP_MS = 3_600_000;

export function Strip({ of, spanMs = STRIP_MS }: { of: EndpointStatus; spanMs?: number }) {
  const { history = [] } = of;
  const fromMs = useNow(30_000) - spanMs;
  // Where each state begins, as a fraction of the span. One that began before the span starts at 0,
  // and is hidden below if the next one does too. The limit of 0.99 keeps the newest state visible.
  const starts = history.map(({ since }) =>
    Math.min(0.99, Math.max(0, (Date.parse(since) - fromMs) / spanMs)),
  );
  const changes = starts.slice(1).filter((start) => start > 0).length;
  const words = changes === 0 ? "no change" : countText(changes, "change");

  return (
    <span class="steering-strip" role="img" aria-label={words}>
      {history.map(({ status, since }, i) => (
        <span
          key={since}
          class={status === "unknown" ? "" : toneOfState(status)}
          title={`${status} since ${timeText(since)}`}
          hidden={starts[i + 1] === 0}
          style={{ left: `${100 * starts[i]!}%` }}
        />
      ))}
    </span>
  );
}

export function Status({ of: { status, history } }: { of: EndpointStatus }) {
  // The first entry of the history is skipped, because its true start is unknown.
  const since = history?.slice(1).at(-1)?.since;
  if (status === "up") return <span class="good">up</span>;
  return (
    <>
      <Badge tone={toneOfState(status)}>{status}</Badge>
      <span class="hint steering-since">{since && <Ago at={since} />}</span>
    </>
  );
}

/** Returns the load of the endpoint's fullest resource, as a fraction of its capacity. */
function findFullRatio({ load }: EndpointStatus): number | null {
  const loads = load ? [load, ...(load.resources ?? [])] : [];
  const ratios = loads.flatMap(({ value, capacity }) =>
    value !== null && capacity ? value / capacity : [],
  );
  return ratios.length === 0 ? null : Math.max(...ratios);
}

function EndpointLoad({ of }: { of: EndpointStatus }) {
  const ratio = findFullRatio(of);
  if (ratio !== null || !of.load) return <Load of={ratio} />;
  const { value, reason } = of.load;
  return (
    <span class="soft" title={reason}>
      {value === null ? "unknown" : numberText(value)}
    </span>
  );
}

/**
 * Whether an endpoint is defined in the configuration, and not derived from a source or a host
 * name.
 */
export const isWritten = ({ source, memberOf }: EndpointStatus): boolean =>
  source === undefined && memberOf === undefined;

export function EndpointForce({ of: { endpoint, forced } }: { of: EndpointStatus }) {
  // The source "verb" is a command of an operator. A state forced on the endpoint's pool or POP
  // does not count.
  const isForced = forced?.subject === endpoint && forced.source === "verb";
  return <ForceButton subject={endpoint} isForced={isForced} />;
}

export function Answers({ of }: { of: EndpointStatus }) {
  return answerTexts(of).map((text) => (
    <div key={text} class="mono steering-answer">
      {text}
    </div>
  ));
}

function buildColumns(
  rows: readonly EndpointStatus[],
  hasPop: boolean,
): (Column<EndpointStatus> | false)[] {
  return [
    {
      title: "Endpoint",
      kind: "name",
      cell: ({ endpoint, source }) => (
        <>
          <ResourceLink kind="endpoints" id={endpoint} />
          {source && <div class="hint">from source {source}</div>}
        </>
      ),
    },
    { title: "Status", cell: (row) => <Status of={row} /> },
    rows.some((row) => listEndpointFindings(row).length > 0) && {
      title: "Why",
      kind: "long",
      cell: (row) => listEndpointFindings(row).join("; "),
    },
    hasPop && { title: "POP", cell: ({ pop }) => <ResourceLink kind="pops" id={pop} /> },
    { title: "Answer", cell: (row) => <Answers of={row} /> },
    {
      title: "Weight",
      kind: "number",
      cell: ({ weight }) => (weight === 0 ? "standby" : numberText(weight ?? 0)),
    },
    rows.some(({ load }) => load) && { title: "Load", cell: (row) => <EndpointLoad of={row} /> },
    { title: "Last hour", cell: (row) => <Strip of={row} /> },
    {
      title: "Actions",
      kind: "actions",
      cell: (row) => (
        <>
          <EndpointForce of={row} />
          {isWritten(row) && <EditButton kind="endpoints" id={row.endpoint} isSmall />}
        </>
      ),
    },
  ];
}

const rowToneOf = ({ status }: EndpointStatus): Tone =>
  status === "up" ? "" : toneOfState(status);

/**
 * A list that sets the query parameter `name` of the address. `all` is the title of the choice that
 * does not filter.
 */
function Filter(props: { name: string; label: string; all: string; values: readonly string[] }) {
  const [value, choose] = useQuery(props.name);
  const values = new Set([...props.values, ...(value === "" ? [] : [value])]);
  const choices = [...values].map((id) => ({ value: id, title: idText(id) }));
  return (
    <Select
      label={props.label}
      choices={[{ value: "", title: props.all }, ...choices]}
      value={value}
      onChoose={choose}
    />
  );
}

const STATES = ["down", "degraded", "unknown", "draining", "up"];
const POOLS_MAX = 200;

function PlaceFilters() {
  const poolsCall = apiCall("listPoolSummaries", { query: { limit: POOLS_MAX } });
  const pools = useDocument(poolsCall, Infinity).data ?? [];
  const pops = useDocument(apiCall("listPops"), Infinity).data ?? [];
  return (
    <>
      <Filter name="pool" label="Pool" all="All pools" values={pools.map(({ pool }) => pool)} />
      <Filter name="pop" label="POP" all="All POPs" values={pops.map(({ pop }) => pop)} />
    </>
  );
}

/** `of` limits the table to one pool or POP, for the page of that pool or POP. */
export function Endpoints({ of }: { of?: { readonly pool: string } | { readonly pop: string } }) {
  const [[find], [status], [pool], [pop]] = [
    useQuery("find"),
    useQuery("status"),
    useQuery("pool"),
    useQuery("pop"),
  ];

  const actions = (
    <>
      <Find label="Find by name or address" />
      <Filter name="status" label="Status" all="Any status" values={STATES} />
      {of === undefined && <PlaceFilters />}
      <AddMachineButton given={of} />
      <NewButton kind="endpoints" {...(of && { given: of })} />
    </>
  );

  const noEndpointsText =
    "There are no endpoints. An endpoint is an address that a steered name can get.";
  return (
    <Card title="Endpoints" actions={actions}>
      <PagedTable<EndpointStatus>
        label="Endpoints"
        buildCall={(page) =>
          apiCall("listEndpoints", {
            query: {
              find,
              status: status as QueryOf<"listEndpoints">["status"],
              pool,
              pop,
              ...of,
              history: true,
              ...page,
            },
          })
        }
        columns={(rows) => buildColumns(rows, of === undefined || "pool" in of)}
        keyOf={({ endpoint }) => endpoint}
        toneOf={rowToneOf}
        empty={find + status + pool + pop === "" ? noEndpointsText : "No endpoint matches."}
      />
    </Card>
  );
}
