// SPDX-License-Identifier: Apache-2.0
/**
 * The list of zones in the view Zones, with its search and filters. The server does the searching,
 * sorting and counting.
 */
import { apiCall, type QueryOf } from "../../../base/common/api.ts";
import type { SearchDocument } from "../../../features/zones/zone-search-shapes.ts";
import { href, useQuery } from "../data/address.ts";
import { useMay } from "../data/caller.ts";
import { useDocument } from "../data/documents.ts";
import { Search, Select, Switch } from "../parts/form.tsx";
import { View } from "../parts/layout.tsx";
import { Await } from "../parts/problem.tsx";
import { type Column, Pager, Table, useCursor } from "../parts/table.tsx";
import { Badge } from "../parts/values.tsx";
import { bareName, countText, numberText, type Tone } from "../parts/words.ts";
import { openCreateZoneDialog } from "./create.tsx";
import { openImportDialog } from "./import.tsx";
import { briefFinding, describeSigningState, describeZoneState, kindText } from "./words.ts";

type Row = SearchDocument["zones"][number];

const PAGE_SIZE = 50;
const POLL_INTERVAL_MS = 10_000;

const KINDS = [
  { value: "", title: "All kinds" },
  { value: "primary", title: "Primary" },
  { value: "secondary", title: "Secondary" },
  { value: "forward", title: "Forwarded" },
  { value: "signed", title: "Signed" },
];

export function ZoneList() {
  const [find, setFind] = useQuery("find");
  const [state, setState] = useQuery("state");
  const [kind, setKind] = useQuery("kind");
  const { cursor, pager } = useCursor(`${state} ${kind} ${find}`);
  // The server checks the words of the address.
  const filter = { state, kind } as QueryOf<"searchZones">;
  const call = apiCall("searchZones", { query: { find, ...filter, cursor, limit: PAGE_SIZE } });
  const searchResult = useDocument(call, POLL_INTERVAL_MS);

  // Numbers of zones: all, those that match the filters, and those in trouble.
  const { total = 0, matched = 0, troubled = 0 } = searchResult.data ?? {};
  const mayCreate = useMay()("createZone") && searchResult.data?.mayCreate === true;
  const states = [
    { value: "", title: "All" },
    { value: "trouble", title: `In trouble (${numberText(troubled)})` },
    // Other views link here with a single state, such as "stale", which then gets a button too.
    ...(state === "" || state === "trouble" ? [] : [{ value: state, title: state }]),
  ];
  const counted = `${matched === total ? "" : `${numberText(matched)} of `}${countText(total, "zone")}`;

  return (
    <View title="Zones" actions={mayCreate && <Buttons />}>
      <div class="card zones-list">
        <div class="row">
          <Search label="Find a zone or host name" value={find} onSearch={setFind} />
          <Switch label="State" choices={states} value={state} onChoose={setState} />
          <Select label="Kind" choices={KINDS} value={kind} onChoose={setKind} />
          <span class="actions soft" role="status">
            {searchResult.data && counted}
          </span>
        </div>
        <Await of={searchResult}>
          {({ zones, next }) => (
            <div class={searchResult.isOutdated ? "loading" : undefined}>
              <Table
                label="Zones"
                columns={columnsFor(zones)}
                rows={zones}
                keyOf={({ zone }) => zone}
                toneOf={toneOf}
                empty={emptyText(total, mayCreate, state === "trouble" && troubled === 0)}
              />
              <Pager {...pager(searchResult.isOutdated ? cursor : next)} />
            </div>
          )}
        </Await>
      </div>
    </View>
  );
}

function Buttons() {
  return (
    <>
      <button type="button" onClick={openImportDialog}>
        Import
      </button>
      <button type="button" class="primary" onClick={openCreateZoneDialog}>
        New zone
      </button>
    </>
  );
}

function emptyText(total: number, mayCreate: boolean, hasNoTroubles: boolean): string {
  if (total > 0) return hasNoTroubles ? "No zone is in trouble." : "No zone matches.";
  return `There are no zones yet.${mayCreate ? " Create one, or import a zone file." : ""}`;
}

const toneOf = ({ trouble }: Row): Tone =>
  trouble === null ? "" : trouble.severity === "error" ? "bad" : "warn";

function columnsFor(rows: readonly Row[]): (Column<Row> | false)[] {
  const countUnlessZero = (value: number | null) => (value ? numberText(value) : null);
  return [
    { title: "Zone", kind: "name", cell: (row) => <Name row={row} /> },
    { title: "State", cell: stateCell },
    rows.some(({ trouble, warnings }) => trouble !== null || warnings > 0) && {
      title: "Problem",
      kind: "long",
      cell: ({ trouble, warnings }) =>
        trouble === null
          ? warnings > 0 && <span class="soft">{countText(warnings, "warning")}</span>
          : briefFinding(trouble.text),
    },
    { title: "Kind", cell: (row) => <span class="nowrap">{kindText(row)}</span> },
    rows.some(signingCell) && { title: "DNSSEC", cell: signingCell },
    { title: "Serial", kind: "number", cell: ({ serial }) => serial || null },
    { title: "Names", kind: "number", cell: ({ owners }) => countUnlessZero(owners) },
    rows.some(({ steeredCount }) => steeredCount) && {
      title: "Steered",
      kind: "number",
      cell: ({ steeredCount }) => countUnlessZero(steeredCount),
    },
    rows.some(({ answers }) => answers) && {
      title: "Answers",
      kind: "number",
      cell: ({ answers }) => countUnlessZero(answers),
    },
  ];
}

function Name({ row: { zone, unicode, private: isPrivate } }: { row: Row }) {
  return (
    <>
      <a href={href(["zones", bareName(zone)])}>
        {zone === "." ? ". (root)" : bareName(unicode ?? zone)}
      </a>{" "}
      {isPrivate && <Badge>private</Badge>}
      {unicode && <span class="zones-aside">{bareName(zone)}</span>}
    </>
  );
}

function stateCell(row: Row) {
  const [text, tone] = describeZoneState(row.state, toneOf(row));
  // A healthy zone gets a neutral badge, so that problems stand out.
  return <Badge tone={tone === "good" ? "" : tone}>{text}</Badge>;
}

function signingCell({ zone, dnssec }: Row) {
  if (dnssec === undefined || dnssec.phase === "off") return null;
  const [text, tone] = describeSigningState(dnssec);
  return (
    <a class={`nowrap ${tone}`} href={href(["zones", bareName(zone), "dnssec"])}>
      {text}
    </a>
  );
}
