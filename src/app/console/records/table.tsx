// SPDX-License-Identifier: Apache-2.0
/** The table that shows one page of a zone's RRsets, with buttons to edit and delete each. */
import type { ComponentChildren } from "preact";
import type { RecordRow } from "../../../features/zones/schemas.ts";
import { href } from "../data/address.ts";
import { useMay } from "../data/caller.ts";
import { openDialog, showMessage } from "../parts/dialog.tsx";
import { type Column, Table } from "../parts/table.tsx";
import { Badge } from "../parts/values.tsx";
import { countText } from "../parts/words.ts";
import { readLatestSet, rrsetToText } from "./changes.ts";
import { Editor } from "./editor.tsx";
import { Data } from "./lines.tsx";
import { secondsText, shortName, shortUnicode } from "./names.ts";
import { Removal } from "./removal.tsx";

interface RecordTableProps {
  readonly zone: string;
  readonly rows: readonly RecordRow[];
  readonly find: string;
  readonly canEdit: boolean;
  readonly defaultTtl: number;
  /** The serial that is served, if signing makes it differ from that of the records. */
  readonly signedSerial: number | null;
  readonly empty: ComponentChildren;
}

export function RecordTable(props: RecordTableProps) {
  const { zone, rows, find, canEdit, signedSerial } = props;
  const columns: readonly (Column<RecordRow> | false)[] = [
    { title: "Name", kind: "name", cell: (row) => <Name row={row} zone={zone} /> },
    { title: "Type", cell: ({ type }) => <Badge>{type}</Badge> },
    {
      title: "TTL",
      kind: "number",
      cell: ({ ttl, policy }) =>
        policy === undefined && <span title={countText(ttl, "second")}>{secondsText(ttl)}</span>,
    },
    {
      title: "Data",
      kind: "long",
      cell: (row) => (
        <>
          {row.policy === undefined ? <Data set={row} find={find} /> : <Policy id={row.policy} />}
          {row.type === "SOA" && signedSerial !== null && (
            <p class="hint">Signing raises this serial: {signedSerial} is served.</p>
          )}
        </>
      ),
    },
    { title: "Actions", kind: "actions", cell: (row) => <Actions {...props} row={row} /> },
  ];

  // The last column is left out if no row has anything in it. A row has a `policy` if steering
  // answers it, and is `bySigning` if DNSSEC signing made it. The server pages the rows, so the
  // table shows all that it gets.
  return (
    <Table
      label="Records"
      columns={
        canEdit || rows.some((row) => row.policy || row.bySigning) ? columns : columns.slice(0, -1)
      }
      rows={joinSteered(rows)}
      keyOf={({ name, type }) => `${name} ${type}`}
      empty={props.empty}
      pageSize={rows.length + 1}
    />
  );
}

/** Merges into one row the types that one policy answers at a name. */
function joinSteered(rows: readonly RecordRow[]): readonly RecordRow[] {
  const groups = Map.groupBy(rows, ({ name, type, policy }) =>
    policy === undefined ? `${name} ${type}` : `${name} by ${policy}`,
  );
  return [...groups.values()].map((group) => {
    return { ...group[0]!, type: group.map(({ type }) => type).join(", ") };
  });
}

function Name({ row: { name, unicode }, zone }: { row: RecordRow; zone: string }) {
  const short = shortName(name, zone);
  const unicodeName = unicode && short.includes("xn--") && shortUnicode(unicode, short);
  return (
    <span title={name}>
      {short} {unicodeName && <bdi class="soft">({unicodeName})</bdi>}
    </span>
  );
}

function Policy({ id }: { id: string }) {
  const mayFollow = useMay()("listPolicies");
  return (
    <span>
      Steered by policy {mayFollow ? <a href={href(["steering", "policies", id])}>{id}</a> : id}
    </span>
  );
}

function Actions({ zone, row, canEdit, defaultTtl }: RecordTableProps & { row: RecordRow }) {
  const label = `${shortName(row.name, zone)} ${row.type}`;
  if (row.policy !== undefined) return <a href={href(["zones", zone, "steered"])}>Steered names</a>;
  if (row.bySigning) return <span class="soft">by signing</span>;
  // `denied`: the user's rights do not include this set.
  if (!canEdit || row.denied) return null;

  const withLatestSet = (open: (set: RecordRow) => void) => async () => {
    const set = await readLatestSet(zone, row);
    if (set.data.length === 0) showMessage(`${rrsetToText(set)} has no records any more.`);
    else open(set);
  };
  const edit = withLatestSet((set) =>
    openDialog({
      title: `Edit ${rrsetToText(set)}`,
      isWide: true,
      content: (close) => <Editor zone={zone} defaultTtl={defaultTtl} set={set} close={close} />,
    }),
  );
  const remove = withLatestSet((set) =>
    openDialog({
      title: `Delete ${rrsetToText(set)}`,
      content: (close) => <Removal zone={zone} set={set} close={close} />,
    }),
  );

  return (
    <>
      <button type="button" class="small" aria-label={`Edit ${label}`} onClick={edit}>
        Edit
      </button>
      <button
        type="button"
        class={row.type === "SOA" ? "small rec-never" : "small"}
        aria-label={`Delete ${label}`}
        onClick={remove}
      >
        Delete
      </button>
    </>
  );
}
