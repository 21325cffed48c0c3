// SPDX-License-Identifier: Apache-2.0
/**
 * The tabs "Pools" and "POPs" of the view Steering, and the pages of a single pool and a single
 * POP.
 */
import { apiCall } from "../../../base/common/api.ts";
import { plainId } from "../../../base/common/staged-id.ts";
import type { PoolSummary } from "../../../features/steering/schemas.ts";
import type { ForcedStatus, PopStatus } from "../../../state/documents/documents.ts";
import { href, useQuery } from "../data/address.ts";
import { CLUSTER_SCOPE } from "../data/client.ts";
import { useDocument } from "../data/documents.ts";
import { findFullPops } from "../overview/clients.ts";
import { Card, Facts, Notice, View } from "../parts/layout.tsx";
import { Await } from "../parts/problem.tsx";
import { type Column, Table } from "../parts/table.tsx";
import { Badge, Bar } from "../parts/values.tsx";
import { numberText, percentText, rateText, regionText } from "../parts/words.ts";
import { ForceButton } from "../preview/force.tsx";
import { useTroubles } from "../troubles/data.ts";
import { Endpoints } from "./endpoints.tsx";
import { Find, Health, Links, Load, PagedTable, ResourceLink, steeringTabLink } from "./frame.tsx";
import { AddMachineButton } from "./machine.tsx";
import { Definition, DeleteButton, EditButton, NewButton, ResourceCard } from "./origin.tsx";
import { forcedText, rowTone, TONE_RANKS } from "./words.ts";

/**
 * Returns the drain or forced state of a subject such as `pop:fra`. `plainId` removes the mark of a
 * rollout's version.
 */
function useForced(subject: string): ForcedStatus | undefined {
  const { data } = useDocument(apiCall("listForced"));
  return data?.find((state) => state.subject === plainId(subject));
}

function Force({ subject }: { subject: string }) {
  // The source "verb" is a command of an operator.
  return <ForceButton subject={subject} isForced={useForced(subject)?.source === "verb"} />;
}

function Forced({ subject, isNotice = false }: { subject: string; isNotice?: boolean }) {
  const forced = useForced(subject);
  if (forced === undefined) return null;
  if (isNotice) return <Notice tone="warn">{forcedText(forced, "")}</Notice>;
  return <p class="hint">{forcedText(forced, forced.subject)}</p>;
}

/**
 * A pool or a POP. `fullRatio` is its load divided by its capacity, or null if that is not known.
 * `isFull` marks a POP whose clients steering sends elsewhere, so that its load stays below its
 * capacity.
 */
type Place = Pick<PopStatus, "endpoints" | "fullRatio"> & { readonly isFull?: boolean };

const toneOfPlace = ({ endpoints, fullRatio, isFull }: Place) =>
  rowTone(endpoints, fullRatio) || (isFull ? "warn" : "");

function useFullMarker(): <T extends { readonly pop: string }>(pop: T) => T & { isFull: boolean } {
  const full = findFullPops(useTroubles().data?.troubles ?? []);
  return (status) => ({ ...status, isFull: full.has(status.pop) });
}

function State({ of }: { of: Place }) {
  return (
    <>
      {of.isFull && <Badge tone="warn">full</Badge>} <Health of={of.endpoints} />
    </>
  );
}

function PlaceLoad({ of: { fullRatio, isFull } }: { of: Place }) {
  const isSheddingClients = isFull && fullRatio !== null && fullRatio < 1;
  return isSheddingClients ? <Bar part={fullRatio} tone="warn" /> : <Load of={fullRatio} />;
}

function sortTroubledFirst<T extends Place>(rows: readonly T[]): readonly T[] {
  return rows.toSorted((a, b) => TONE_RANKS[toneOfPlace(a)] - TONE_RANKS[toneOfPlace(b)]);
}

/**
 * The columns for health and load. `subjectOf` gives the subject of a row's forced state, such as
 * `pop:fra`.
 */
function stateColumns<T extends Place>(
  rows: readonly T[],
  subjectOf: (row: T) => string,
): (Column<T> | false)[] {
  const healthCell = (row: T) => (
    <>
      <State of={row} />
      <Forced subject={subjectOf(row)} />
    </>
  );
  return [
    { title: "Endpoints", kind: "long", cell: healthCell },
    rows.some(({ fullRatio }) => fullRatio !== null) && {
      title: "Load",
      cell: (row) => <PlaceLoad of={row} />,
    },
  ];
}

function poolColumns(rows: readonly PoolSummary[]): (Column<PoolSummary> | false)[] {
  return [
    { title: "Pool", kind: "name", cell: ({ pool }) => <ResourceLink kind="pools" id={pool} /> },
    ...stateColumns(rows, ({ pool }) => `pool:${pool}`),
    { title: "POPs", kind: "number", cell: ({ popCount }) => numberText(popCount) },
    { title: "Probes", cell: ({ probes }) => probes.join(", ") || <span class="soft">none</span> },
    {
      title: "Policies",
      cell: (summary) => (
        <Links kind="policies" ids={summary.policies} count={summary.policyCount} />
      ),
    },
    { title: "Actions", kind: "actions", cell: ({ pool }) => <Force subject={`pool:${pool}`} /> },
  ];
}

export function Pools() {
  const [find] = useQuery("find");
  const noPoolsText = "There are no pools. A pool has endpoints that can replace each other.";
  return (
    <>
      <Card title="Pools" actions={[<Find label="Find a pool" />, <NewButton kind="pools" />]}>
        <PagedTable<PoolSummary>
          label="Pools"
          buildCall={(page) => apiCall("listPoolSummaries", { query: { find, ...page } })}
          columns={poolColumns}
          keyOf={({ pool }) => pool}
          toneOf={toneOfPlace}
          empty={find === "" ? noPoolsText : "No pool matches."}
        />
      </Card>
      <ResourceCard
        title="Probes"
        kind="probes"
        empty="There are no probes, so all endpoints count as up."
      />
    </>
  );
}

export function PoolPage({ id }: { id: string }) {
  const pool = useDocument(apiCall("getPoolSummary", { params: { pool: id } }));
  const up = steeringTabLink("Pools");
  const actions = pool.data && (
    <>
      <Force subject={`pool:${id}`} />
      <DeleteButton kind="pools" id={id} leaveTo={up.href} />
      <EditButton kind="pools" id={id} />
    </>
  );

  return (
    <View
      title={id}
      up={up}
      note={pool.data && <Health of={pool.data.endpoints} />}
      actions={actions}
    >
      <Await of={pool}>
        {({ pops = [], ...summary }) => (
          <>
            <Forced subject={`pool:${id}`} isNotice />
            <Card title="Pool">
              <Facts
                facts={{
                  Load: summary.fullRatio !== null && <Load of={summary.fullRatio} />,
                  "POPs are filled up to":
                    summary.load !== null && percentText(summary.targetRatio),
                  "Load reports": summary.load,
                  Probes: summary.probes.join(", ") || "none",
                  Sources: summary.sources.length > 0 && (
                    <a href={steeringTabLink("Sources").href}>{summary.sources.join(", ")}</a>
                  ),
                  Policies: (
                    <Links kind="policies" ids={summary.policies} count={summary.policyCount} />
                  ),
                }}
              />
            </Card>
            <Endpoints of={{ pool: id }} />
            <div class="columns">
              <Card title="By POP">
                <Table
                  label="By POP"
                  rows={sortTroubledFirst(pops)}
                  keyOf={({ pop }) => pop}
                  toneOf={toneOfPlace}
                  pageSize={10}
                  empty="It has no endpoints."
                  columns={[
                    {
                      title: "POP",
                      kind: "name",
                      cell: ({ pop }) => <ResourceLink kind="pops" id={pop} />,
                    },
                    ...stateColumns(pops, ({ pop }) => `pop:${pop}`),
                  ]}
                />
              </Card>
              <Definition kind="pools" id={id} />
            </div>
          </>
        )}
      </Await>
    </View>
  );
}

/** `regionText` takes `continent/country`, and needs no continent. */
const countryName = ({ country }: PopStatus): string => country && regionText(`/${country}`);

function popColumns(rows: readonly PopStatus[]): (Column<PopStatus> | false)[] {
  return [
    {
      title: "POP",
      kind: "name",
      cell: ({ pop }) => <ResourceLink kind="pops" id={pop} />,
      sortBy: ({ pop }) => pop,
    },
    ...stateColumns(rows, ({ pop }) => `pop:${pop}`),
    { title: "Country", cell: countryName, sortBy: countryName },
    {
      title: "Answers",
      kind: "number",
      cell: ({ answersPerSecond }) => rateText(answersPerSecond),
      sortBy: ({ answersPerSecond }) => answersPerSecond ?? 0,
    },
    { title: "Actions", kind: "actions", cell: ({ pop }) => <Force subject={`pop:${pop}`} /> },
  ];
}

export function Pops() {
  const [find] = useQuery("find");
  const pops = useDocument(apiCall("listPops", { query: CLUSTER_SCOPE }));
  const withFull = useFullMarker();
  const matches = (status: PopStatus): boolean =>
    `${status.pop} ${countryName(status)}`.toLowerCase().includes(find.toLowerCase());
  const actions = [
    <Find label="Find a POP" />,
    <AddMachineButton title="Add a POP by city" />,
    <NewButton kind="pops" />,
  ];

  return (
    <Card title="POPs" actions={actions}>
      <Await of={pops}>
        {(rows) => (
          <Table
            key={find}
            label="POPs"
            rows={sortTroubledFirst(rows.filter(matches).map(withFull))}
            columns={popColumns(rows)}
            keyOf={({ pop }) => pop}
            toneOf={toneOfPlace}
            empty={
              find === ""
                ? "There are no POPs. A POP is a place with endpoints."
                : "No POP matches."
            }
          />
        )}
      </Await>
    </Card>
  );
}

export function PopPage({ id }: { id: string }) {
  const pops = useDocument(apiCall("listPops", { query: CLUSTER_SCOPE }));
  const withFull = useFullMarker();
  const status = pops.data?.map(withFull).find(({ pop }) => pop === id);
  const up = steeringTabLink("POPs");
  const actions = status && (
    <>
      <Force subject={`pop:${id}`} />
      <DeleteButton kind="pops" id={id} leaveTo={up.href} />
      <EditButton kind="pops" id={id} />
    </>
  );
  const mapLink = <a href={href(["overview"], { pop: id })}>Show on the map</a>;

  return (
    <View title={id} up={up} note={status && <State of={status} />} actions={actions}>
      <Await of={pops}>
        {() =>
          status === undefined ? (
            <Notice tone="warn">There is no POP {id}.</Notice>
          ) : (
            <>
              <Forced subject={`pop:${id}`} isNotice />
              <Card title="POP" actions={mapLink}>
                <Facts
                  facts={{
                    Answers: rateText(status.answersPerSecond),
                    Load: status.fullRatio !== null && <PlaceLoad of={status} />,
                    Country: countryName(status),
                    Coordinates: `${status.latitude}°, ${status.longitude}°`,
                  }}
                />
              </Card>
              <Endpoints of={{ pop: id }} />
              <Definition kind="pops" id={id} />
            </>
          )
        }
      </Await>
    </View>
  );
}
