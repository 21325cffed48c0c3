// SPDX-License-Identifier: Apache-2.0
/**
 * The tab "Records" of a zone: a searchable, paged table of its RRsets, with the form to add
 * records and the list of the user's changes.
 */

import { useEffect, useRef, useState } from "preact/hooks";
import { type ApiCall, apiCall } from "../../../base/common/api.ts";
import type { RecordState } from "../../../features/zones/schemas.ts";
import { setQuery, useQuery } from "../data/address.ts";
import { useMay } from "../data/caller.ts";
import { type Loaded, reloadDocument, useDocument } from "../data/documents.ts";
import { useZone } from "../data/zone.ts";
import { Search, Select } from "../parts/form.tsx";
import { Card, Notice } from "../parts/layout.tsx";
import { Await } from "../parts/problem.tsx";
import { Pager, useCursor } from "../parts/table.tsx";
import { Editor } from "./editor.tsx";
import { Recent } from "./recent.tsx";
import { RecordTable } from "./table.tsx";
import { TYPES } from "./types.ts";

const PAGE_SIZE = 50;

const READ_ONLY_REASONS: Readonly<Record<NonNullable<RecordState["readOnly"]>, string>> = {
  secondary: "This is a secondary zone. Change its records on the primary server.",
  catalog: "This is a catalog. Its records follow the list of zones.",
  follower:
    "This server only follows the cluster. Change records in the console of one of its servers.",
  "signed-elsewhere":
    "This zone is signed elsewhere, and a change would break its signatures. Change it where it is signed.",
};

export function Records({ zone }: { zone: string }) {
  const [find, setFind] = useQuery("find");
  const [type] = useQuery("type");
  const dnssec = useQuery("dnssec")[0] === "true";
  const { cursor, pager } = useCursor(JSON.stringify([zone, find, type, dnssec]));
  const call = apiCall("searchRecords", {
    params: { zone },
    query: { find, type, dnssec, cursor, limit: PAGE_SIZE },
  });
  const page = useDocument(call, Infinity);
  const state = useDocument(apiCall("getRecordState", { params: { zone } })).data;
  useReloadOnZoneChange(call, page, state);

  // `serial` is the one that is served, and `state.serial` that of the records before signing.
  const { access, serial = null, dnssec: signing } = useZone(zone).data ?? {};
  const mayChange = useMay()("changeRecords") && access !== "read";
  const canEdit = mayChange && state !== undefined && state.readOnly === undefined;
  const defaultTtl = state?.defaultTtl ?? 0;

  const [isAdding, setAdding] = useState(false);
  const addButton = useRef<HTMLButtonElement>(null);
  const stopAdding = (): void => {
    setAdding(false);
    addButton.current?.focus();
  };

  const actions = (
    <>
      <Search label="Search names and data" value={find} onSearch={setFind} />
      <Filters type={type} dnssec={state?.signed ? dnssec : null} />
      {canEdit && (
        <button
          ref={addButton}
          type="button"
          class={isAdding ? undefined : "primary"}
          aria-expanded={isAdding}
          onClick={() => setAdding(!isAdding)}
        >
          Add record
        </button>
      )}
    </>
  );

  const empty = `No ${type && `${type} `}records${find && ` with “${find}” in their name or data`}.`;
  // The served serial, if this server signs the zone and that makes it differ; otherwise null.
  const signedSerial = signing && state?.signed && serial !== state.serial ? serial : null;
  const tableProps = { zone, find, canEdit, defaultTtl, signedSerial, empty };
  return (
    <>
      <Card title="Records" actions={actions}>
        {state?.readOnly && <Notice>{READ_ONLY_REASONS[state.readOnly]}</Notice>}
        {!mayChange && !state?.readOnly && (
          <p class="hint">You may read these records, but not change them.</p>
        )}
        {isAdding && <Editor zone={zone} defaultTtl={defaultTtl} close={stopAdding} />}
        <div
          class={page.isOutdated ? "rec-table loading" : "rec-table"}
          aria-busy={page.isOutdated}
        >
          <Await of={page}>{(rows) => <RecordTable {...tableProps} rows={rows} />}</Await>
          <Pager {...pager(page.isOutdated ? cursor : (page.answer?.next ?? ""))} />
        </div>
      </Card>
      <Recent zone={zone} />
    </>
  );
}

/**
 * Reloads the page of records when the zone has changed. The page is not polled, because each
 * request scans the whole zone.
 */
function useReloadOnZoneChange(
  call: ApiCall,
  page: Loaded<unknown>,
  state: RecordState | undefined,
): void {
  const lastDigest = useRef<string>(undefined);
  const isKnown = state !== undefined && (page.answer ?? page.error) !== null;
  useEffect(() => {
    if (!isKnown) return;
    // The page is reloaded if the digest has changed, or if the page was read at another serial,
    // which is its ETag.
    const isSame = (lastDigest.current ?? state.digest) === state.digest;
    if (!isSame || page.answer?.tag !== `"${state.serial}"`) reloadDocument(call);
    lastDigest.current = state.digest;
  }, [isKnown, state?.digest]);
}

/** `dnssec` is null for an unsigned zone. */
function Filters({ type, dnssec }: { type: string; dnssec: boolean | null }) {
  const types = new Set([...TYPES, ...(dnssec === null ? [] : ["DNSKEY", "RRSIG"]), type]);
  types.delete("");
  const choices = [...types].sort().map((value) => ({ value, title: value }));
  return (
    <>
      <Select
        label="Filter by type"
        choices={[{ value: "", title: "All types" }, ...choices]}
        value={type}
        onChoose={(chosen) => setQuery({ type: chosen })}
      />
      {dnssec !== null && (
        <label class="check">
          <input
            type="checkbox"
            checked={dnssec}
            onInput={({ currentTarget }) => setQuery({ dnssec: currentTarget.checked })}
          />
          <span>DNSSEC records</span>
        </label>
      )}
    </>
  );
}
