// SPDX-License-Identifier: Apache-2.0
/**
 * The tab "Transfers" of a zone. It shows transfers from its primaries and to its secondaries, the
 * serials of those, the NOTIFY messages sent, and its catalogs, each with the latest results.
 */

import { apiCall } from "../../../base/common/api.ts";
import type { TransfersDocument } from "../../../features/zones/schemas.ts";
import type { ZoneStatus } from "../../../state/documents/documents.ts";
import { href } from "../data/address.ts";
import { useDocument } from "../data/documents.ts";
import { Card, Facts, Notice } from "../parts/layout.tsx";
import { Await } from "../parts/problem.tsx";
import { type Column, Table } from "../parts/table.tsx";
import { Ago, Badge } from "../parts/values.tsx";
import { bareName, countText, numberText, type Tone } from "../parts/words.ts";
import { ActionButton } from "./actions.tsx";
import { ruleText, serverText } from "./settings-values.ts";

/** A server that gets NOTIFY, with the result of the `last` message to it. */
type Target = TransfersDocument["notify"][number];
/** The last outgoing transfer to one client. */
type Sent = TransfersDocument["sent"][number];
/** A server that gets NOTIFY, with the serial that it gave when it was last asked. */
type Secondary = NonNullable<ZoneStatus["secondaries"]>[number];
type Props = { zone: ZoneStatus; transfers: TransfersDocument };

export function useTransfers(zone: string) {
  return useDocument(apiCall("getZoneTransfers", { params: { zone } }));
}

export function TransfersTab({ zone }: { zone: ZoneStatus }) {
  return (
    <Await of={useTransfers(zone.zone)}>
      {(transfers) => (
        <>
          {zone.source === "secondary" && <Incoming zone={zone} transfers={transfers} />}
          {!transfers.hasResults && (
            <Notice tone="warn">
              The results of NOTIFY and transfers cannot be read just now.
            </Notice>
          )}
          <Serials zone={zone} />
          <div class="columns zones-halves">
            <Outgoing zone={zone} transfers={transfers} />
            <Notified zone={zone} transfers={transfers} />
          </div>
          <Catalog zone={zone} transfers={transfers} />
        </>
      )}
    </Await>
  );
}

const ACTIVITY_WORDS = {
  nothing: "",
  soa: "asking for the serial",
  steps: "fetching the changes",
  whole: "fetching the whole zone",
};

function Incoming({ zone, transfers: { primaries } }: Props) {
  // `confirmedAt` is the time of the last successful refresh, and `nextAt` that of the next
  // attempt.
  const { primary, busy = "nothing", confirmedAt, nextAt, expiresAt, error } = zone.secondary ?? {};
  const actions = (
    <>
      {!error && <ActionButton zone={zone} action="refresh" />}
      <ActionButton zone={zone} action="retransfer" />
    </>
  );
  const facts = {
    Primaries: primaries.map((server) => <div key={serverText(server)}>{serverText(server)}</div>),
    "Last primary": primaries.length > 1 && confirmedAt ? primary : "",
    "Last success": confirmedAt ? <Ago at={confirmedAt} /> : "never",
    "Next try": ACTIVITY_WORDS[busy]
      ? `now: ${ACTIVITY_WORDS[busy]}`
      : nextAt && <Ago at={nextAt} />,
    [zone.state === "expired" ? "Expired" : "Expires"]: expiresAt && <Ago at={expiresAt} />,
  };

  return (
    <Card title="From its primaries" actions={actions}>
      <Facts facts={facts} />
    </Card>
  );
}

/** The worst first. */
const SERIAL_STATES: Readonly<Record<Secondary["state"], readonly [string, Tone]>> = {
  behind: ["behind", "bad"],
  late: ["late", "warn"],
  unknown: ["gives no serial", "warn"],
  waiting: ["not asked yet", ""],
  current: ["up to date", "good"],
};

const SERIAL_COLUMNS: readonly Column<Secondary>[] = [
  { title: "Server", kind: "name", cell: ({ name }) => name },
  {
    title: "State",
    cell: ({ state }) => <Badge tone={SERIAL_STATES[state][1]}>{SERIAL_STATES[state][0]}</Badge>,
  },
  { title: "Serial", kind: "number", cell: ({ serial }) => serial },
  { title: "Asked", cell: ({ askedAt }) => askedAt && <Ago at={askedAt} /> },
  { title: "Error", kind: "long", cell: ({ error }) => error },
];

function Serials({ zone: { secondaries = [] } }: Pick<Props, "zone">) {
  if (secondaries.length === 0) return null;
  const rank = ({ state }: Secondary) => Object.keys(SERIAL_STATES).indexOf(state);
  return (
    <Card title="Serials of secondaries">
      <Table
        label="Serials of secondaries"
        columns={SERIAL_COLUMNS}
        rows={secondaries.toSorted((a, b) => rank(a) - rank(b))}
        keyOf={({ name }) => name}
        empty=""
      />
    </Card>
  );
}

const RESULTS: Readonly<Record<Sent["result"], readonly [string, Tone]>> = {
  axfr: ["whole zone", "good"],
  ixfr: ["changes", "good"],
  current: ["up to date", "good"],
  aborted: ["aborted", "warn"],
  "not-allowed": ["refused: not allowed", "warn"],
  steered: ["refused: steered names", "warn"],
  "no-data": ["refused: no data", "warn"],
  busy: ["refused: too many transfers", "warn"],
};

const SENT_COLUMNS: readonly Column<Sent>[] = [
  { title: "Client", kind: "name", cell: ({ client }) => client },
  {
    title: "Result",
    cell: ({ result }) => <Badge tone={RESULTS[result][1]}>{RESULTS[result][0]}</Badge>,
  },
  { title: "Serial", kind: "number", cell: ({ serial }) => serial },
  { title: "When", cell: ({ at }) => <Ago at={at} /> },
];

function Outgoing({ zone, transfers: { allowTransfer, transferSteered, sent } }: Props) {
  const isOpen = allowTransfer.length > 0;
  const isBlocked = isOpen && transferSteered === "refuse" && (zone.steeredCount ?? 0) > 0;
  const settingsLink = <a href={href(["zones", bareName(zone.zone), "settings"])}>Settings</a>;

  return (
    <Card title="To secondaries" actions={settingsLink}>
      {isBlocked && (
        <Notice tone="warn">
          <p>
            Transfers are refused, since the zone has steered names. With{" "}
            <code>transferSteered: flatten</code> they are sent with the endpoints that the public
            gets.
          </p>
        </Notice>
      )}
      {isOpen && (
        <Facts
          facts={{
            "May transfer": allowTransfer.map((rule, i) => <div key={i}>{ruleText(rule)}</div>),
          }}
        />
      )}
      <Table
        label="Last transfers"
        columns={SENT_COLUMNS}
        rows={sent}
        keyOf={({ client }) => client}
        empty={
          isOpen
            ? "This server has recorded no outgoing transfer since it started."
            : "Nobody may transfer this zone."
        }
      />
    </Card>
  );
}

function describeNotifyResult({ last }: Target): readonly [string, Tone] {
  if (last === null) return ["not sent", ""];
  if (last.state === "acknowledged") return ["acknowledged", "good"];
  if (last.state === "refused") return [`rejected: ${last.rcode}`, "warn"];
  if (last.state === "failed") return ["no answer", "bad"];
  return last.tries > 1 ? [`no answer yet, try ${last.tries}`, "warn"] : ["under way", ""];
}

const NOTIFY_COLUMNS: readonly Column<Target>[] = [
  { title: "Server", kind: "name", cell: serverText },
  {
    title: "Result",
    cell: (row) => (
      <Badge tone={describeNotifyResult(row)[1]}>{describeNotifyResult(row)[0]}</Badge>
    ),
  },
  { title: "Serial", kind: "number", cell: ({ last }) => last?.serial },
  { title: "Sent", cell: ({ last }) => last?.at && <Ago at={last.at} /> },
];

function Notified({ zone, transfers: { notify, notifyNs } }: Props) {
  const rank = (row: Target) => ["bad", "warn", "", "good"].indexOf(describeNotifyResult(row)[1]);
  const hasTargets = notify.length > 0 || notifyNs;
  return (
    <Card title="NOTIFY" actions={hasTargets && <ActionButton zone={zone} action="notify" />}>
      <Table
        label="NOTIFY"
        columns={NOTIFY_COLUMNS}
        rows={notify.toSorted((a, b) => rank(a) - rank(b))}
        keyOf={serverText}
        empty={hasTargets ? "None was sent yet." : "No server is notified of changes."}
      />
      {notifyNs && <p class="hint">The servers of its NS records are notified too.</p>}
    </Card>
  );
}

/**
 * A zone can have three relations to catalogs: `member` if it comes from one, `catalog` if it is
 * one, and `catalogGroups` for its groups in the catalogs that this server produces.
 */
function Catalog({ zone: { member, catalog }, transfers: { catalogGroups } }: Props) {
  if (member === null && catalog === null && catalogGroups.length === 0) return null;
  const link = (zone: string) => <a href={href(["zones", bareName(zone)])}>{bareName(zone)}</a>;
  const facts = {
    "Member of": member && link(member.catalog),
    "Groups there": member?.groups.join(", "),
    "Settings of the group": member?.group,
    Lists: catalog && countText(catalog.members, "zone"),
    "Not served: no primaries": catalog?.withoutPrimaries
      ? numberText(catalog.withoutPrimaries)
      : "",
    "Groups in own catalogs": catalogGroups.join(", "),
  };

  return (
    <Card title="Catalog">
      <Facts facts={facts} />
      {catalog !== null && catalog.clashes.length > 0 && (
        <Table
          label="Zones that belong to another source"
          columns={[
            { title: "Listed, but already defined", kind: "name", cell: ({ zone }) => link(zone) },
            { title: "By", cell: ({ owner }) => owner },
          ]}
          rows={catalog.clashes}
          keyOf={({ zone }) => zone}
          empty=""
        />
      )}
    </Card>
  );
}
