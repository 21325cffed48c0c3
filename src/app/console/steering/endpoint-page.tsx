// SPDX-License-Identifier: Apache-2.0
/** The page of one endpoint: its status, probe results, load, history and definition. */
import { apiCall } from "../../../base/common/api.ts";
import type { EndpointStatus } from "../../../state/documents/documents.ts";
import { href } from "../data/address.ts";
import { useDocument } from "../data/documents.ts";
import { Card, Facts, Notice, View } from "../parts/layout.tsx";
import { Await } from "../parts/problem.tsx";
import { Table } from "../parts/table.tsx";
import { Ago, Badge } from "../parts/values.tsx";
import { numberText, timeText, toneOfState } from "../parts/words.ts";
import { Answers, EndpointForce, isWritten, Status, Strip } from "./endpoints.tsx";
import { Links, Load, ResourceLink, steeringTabLink } from "./frame.tsx";
import { MachineCard } from "./machine.tsx";
import { Definition, DeleteButton, EditButton } from "./origin.tsx";
import { listEndpointFindings } from "./words.ts";

/**
 * The most rows to request. Besides the endpoint itself, the reply lists its members: an endpoint
 * with a host name has one for each address of that name.
 */
const LISTED_MAX = 20;
const DAY_MS = 86_400_000;

export function EndpointPage({ pool, name }: { pool: string; name: string }) {
  const id = `${pool}/${name}`;
  const call = apiCall("listEndpoints", {
    query: { pool, find: id, limit: LISTED_MAX, history: true },
  });
  const loaded = useDocument(call);
  const details = loaded.data?.find(({ endpoint }) => endpoint === id);
  const up = steeringTabLink("Endpoints");

  const actions = details && (
    <>
      <EndpointForce of={details} />
      {isWritten(details) && <DeleteButton kind="endpoints" id={id} leaveTo={up.href} />}
      {isWritten(details) && <EditButton kind="endpoints" id={id} />}
    </>
  );

  return (
    <View title={id} up={up} note={details && <Status of={details} />} actions={actions}>
      <Await of={loaded}>
        {(rows) => {
          if (details === undefined) return <Notice tone="warn">There is no endpoint {id}.</Notice>;
          const members = rows.filter(({ memberOf }) => memberOf === id);
          return <Details of={details} members={members.map(({ endpoint }) => endpoint)} />;
        }}
      </Await>
    </View>
  );
}

function Details({ of, members }: { of: EndpointStatus; members: readonly string[] }) {
  // `probed` is the status by the probes alone, which a forced state may override. `isWritten`
  // below means defined in the configuration, and not derived from a source or a host name.
  const { endpoint, status, probed, forced, weight, source, listedSince } = of;
  const findings = listEndpointFindings(of);
  return (
    <>
      {findings.length > 0 && (
        <Notice tone={status === "down" ? "bad" : "warn"}>
          {findings.map((text) => (
            <p key={text}>{text}</p>
          ))}
        </Notice>
      )}
      <Card title="Endpoint">
        <Facts
          facts={{
            Answer: <Answers of={of} />,
            Pool: <ResourceLink kind="pools" id={of.pool} />,
            POP: <ResourceLink kind="pops" id={of.pop} />,
            Weight: weight === 0 ? "0, a standby" : weight,
            "By its probes": probed !== status && probed,
            Forced: forced?.since && <Ago at={forced.since} />,
            "Last clients leave": forced?.emptyAt && <Ago at={forced.emptyAt} />,
            Source: source && <a href={steeringTabLink("Sources").href}>{source}</a>,
            Listed: listedSince && <Ago at={listedSince} />,
            Addresses: members.length > 0 && <Links kind="endpoints" ids={members} />,
          }}
        />
      </Card>
      <MachineCard of={of} isWritten={isWritten(of)} />
      <Probes of={of} />
      <Loads of={of} />
      <div class="columns">
        <History of={of} />
        {isWritten(of) ? <Definition kind="endpoints" id={endpoint} /> : <NoDefinition of={of} />}
      </div>
    </>
  );
}

function NoDefinition({ of: { source, memberOf, host } }: { of: EndpointStatus }) {
  return (
    <Card title="Definition">
      {source === undefined ? (
        <p>
          This is an address of {host}, so it cannot be edited. Its settings are those of{" "}
          <ResourceLink kind="endpoints" id={memberOf!} />.
        </p>
      ) : (
        <p>
          The source {source} lists this endpoint, so it cannot be edited here. Change it there.
        </p>
      )}
    </Card>
  );
}

/**
 * `addresses` has the result of each probe at each address. `observed` has those of probes that do
 * not affect the status.
 */
function Probes({ of: { addresses, observed = [], probesUpMin } }: { of: EndpointStatus }) {
  const rows = [...addresses, ...observed];
  type Row = (typeof rows)[number];
  const resultCell = ({ status, since }: Row) => (
    <>
      <Badge tone={toneOfState(status)}>{status}</Badge>{" "}
      <span class="hint">{since && <Ago at={since} />}</span>
    </>
  );
  const nameCell = (row: Row) => (
    <>
      {row.probe}{" "}
      <span class="hint">
        {[row.kind, observed.includes(row) && "only observes"].filter(Boolean).join(", ")}
      </span>
    </>
  );

  return (
    <Card title="Probes">
      <Table
        label="Probes"
        rows={rows}
        keyOf={(row) => String(rows.indexOf(row))}
        empty="It is not probed."
        columns={[
          { title: "Probe", kind: "name", cell: nameCell },
          { title: "Result", cell: resultCell },
          {
            title: "Asks",
            kind: "long",
            cell: ({ address, host, sni }) =>
              [...new Set([address, host, sni])].filter(Boolean).join(", "),
          },
          { title: "Reason", kind: "long", cell: ({ reason }) => reason },
          rows.some(({ rttMs }) => rttMs) && {
            title: "Took",
            kind: "number",
            cell: ({ rttMs }) => rttMs !== null && `${numberText(rttMs)} ms`,
          },
          rows.some((row) => row.certificateExpiresAt) && {
            title: "Certificate ends",
            cell: ({ certificateExpiresAt: at }) => at && <Ago at={at} />,
          },
        ]}
      />
      {probesUpMin !== undefined && (
        <p class="hint">It is up if {probesUpMin} of its probes pass.</p>
      )}
    </Card>
  );
}

function Loads({ of: { load } }: { of: EndpointStatus }) {
  if (!load) return null;
  const amount = (value: number | null) => (value === null ? "unknown" : numberText(value));
  const rows = [{ ...load, name: "load" }, ...(load.resources ?? [])];
  return (
    <Card title="Load">
      <Table
        label="Load"
        rows={rows}
        keyOf={({ name }) => name}
        empty=""
        columns={[
          { title: "Resource", kind: "name", cell: ({ name }) => name },
          {
            title: "Full",
            cell: ({ value, capacity }) => (
              <Load of={value !== null && capacity ? value / capacity : null} />
            ),
          },
          { title: "Used", kind: "number", cell: ({ value }) => amount(value) },
          { title: "Capacity", kind: "number", cell: ({ capacity }) => amount(capacity) },
          rows.some(({ reason }) => reason) && {
            title: "Last report",
            kind: "long",
            cell: ({ reason }) => reason,
          },
        ]}
      />
    </Card>
  );
}

function History({ of }: { of: EndpointStatus }) {
  const activityLink = <a href={href(["activity"], { find: of.endpoint })}>Activity</a>;
  return (
    <Card title="Last day" actions={activityLink}>
      <Strip of={of} spanMs={DAY_MS} />
      <Table
        label="States"
        rows={(of.history ?? []).toReversed()}
        keyOf={({ since }) => since}
        pageSize={6}
        empty=""
        columns={[
          {
            title: "Status",
            cell: ({ status }) => <Badge tone={toneOfState(status)}>{status}</Badge>,
          },
          { title: "Since", cell: ({ since }) => timeText(since) },
        ]}
      />
    </Card>
  );
}
