// SPDX-License-Identifier: Apache-2.0
/**
 * Infers whether Azimuth or the operator has added a DS record to a parent zone of this server. Only
 * Azimuth's may be removed with the child zone. Format 4 did not store the origin
 * (src/state/store/own-ds-rows.ts).
 *
 * It wrote the DS in a transaction of its own, with the TTL of the keys, and without an entry in the
 * history of changes. An operator's change has an entry, unless 0.3.0 made it or the entry was
 * overwritten since. Then it is still in the audit log, unless it came by UPDATE or through another
 * server.
 *
 * The step only lists the delegations, before the signer takes their DS for the operator's. The
 * service infers and commits, because servers may have different histories at their migration.
 *
 * Invariant
 *   doubt-keeps  A DS that the operator may have added counts as the operator's.
 */
import { writeFileSync } from "node:fs";
import { glob, open, readFile, rm } from "node:fs/promises";
import { join } from "node:path";
import { Type } from "../dns/protocol/iana.ts";
import { nameFromText } from "../dns/protocol/names.ts";
import { isDsOf } from "../features/dnssec/stepping/parent.ts";
import type { Prepared } from "../reconciler/desired/store.ts";
import type { Host } from "../reconciler/service-host/service.ts";
import { DS_SHA256 } from "../serving/sign/key-records.ts";
import { isKeyState } from "../serving/sign/key-state.ts";
import { STORE_FILE } from "../state/store/database.ts";
import { HISTORY_SCOPE, hasGapAfter } from "../state/store/history-rows.ts";
import { KEY_SCOPES, keyRowWrite, readKeyRow } from "../state/store/key-rows.ts";
import { OWN_DS_SCOPE, putDsOrigins, readDsOrigins } from "../state/store/own-ds-rows.ts";
import { openStoreReader, type StoreReader } from "../state/store/reader.ts";
import type { Key, Write } from "../state/store/transaction.ts";
import { decodeRRset, RRSET_KEYS, rowKey, zoneScope } from "../state/store/zone-rows.ts";
import { findZoneByApex } from "../steering/resource/changes.ts";
import type { DesiredState } from "../steering/resource/types.ts";
import { type Step, UNKNOWN_DS_FILE } from "./step.ts";
import { readStore } from "./stores.ts";

interface Delegation {
  readonly apex: string;
  readonly parent: string;
}

/** What the inference rests on. */
export interface Traces {
  readonly reader: StoreReader;
  /** The lines that may be about a DS; null unless the log covers all ways to change the parent. */
  readonly audited: readonly string[] | null;
}

export const unknownDs: Step = {
  from: 4,
  name: "the origins of DS records",
  run(draft) {
    const reader = openStoreReader(draft.folder);
    const delegations = readStore(draft, STORE_FILE, () => listUnknown(reader)) ?? [];
    reader.close();
    if (delegations.length > 0)
      writeFileSync(join(draft.folder, UNKNOWN_DS_FILE), JSON.stringify(delegations), {
        mode: 0o600,
      });
  },
};

function listUnknown(reader: StoreReader): Delegation[] {
  return reader.scopes(KEY_SCOPES).flatMap((scope) => {
    const apex = scope.slice(KEY_SCOPES.length);
    if (reader.get({ scope: OWN_DS_SCOPE, key: apex }) !== null) return [];

    const ancestors = [...apex.matchAll(/\./g)].map(({ index }) => apex.slice(index + 1) || ".");
    const parent = ancestors.find((parent) => reader.get(keyOfDs({ apex, parent }))?.value);
    return parent === undefined ? [] : [{ apex, parent }];
  });
}

function keyOfDs({ apex, parent }: Delegation): Key {
  return { scope: zoneScope(parent), key: rowKey({ owner: nameFromText(apex)!, type: Type.DS }) };
}

/** Returns false if the store accepts no change now. */
export async function storeDsOrigins(
  { store, data, stateFolder }: Host,
  desired: DesiredState,
): Promise<boolean> {
  const file = join(stateFolder, UNKNOWN_DS_FILE);
  const { cluster } = data.node;
  // A follower gets the rows from the voters.
  const delegations: Delegation[] =
    cluster && "follow" in cluster ? [] : JSON.parse(await readFile(file, "utf8"));
  const lines = cluster ? null : await readAuditedDs(stateFolder).catch(() => null);

  const prepare = (): Prepared<null> => {
    const writes = delegations.flatMap((delegation) => {
      const takesUpdates =
        findZoneByApex(desired, delegation.parent)?.transfer.allowUpdate.length !== 0;
      return writeOrigins(
        { reader: store.reader, audited: takesUpdates ? null : lines },
        delegation,
      );
    });
    const reads = delegations.map(keyOfDs);
    return writes.length === 0 ? { declined: null } : { transaction: { reads, writes } };
  };
  if (delegations.length > 0 && (await store.commit(prepare)).kind === "unavailable") return false;

  await rm(file, { force: true });
  return true;
}

function writeOrigins(traces: Traces, delegation: Delegation): Write[] {
  const { reader } = traces;
  const { apex } = delegation;
  const state = readKeyRow(reader, apex)?.state;
  if (!isKeyState(state) || !wasAddedByAzimuth(traces, delegation, state.policy.dnskeyTtlSecs))
    return [];

  const key = keyOfDs(delegation);
  const { owner, rdatas } = decodeRRset({ ...key, value: reader.get(key)!.value! });
  const origins = readDsOrigins(reader, apex);
  const added = rdatas
    .filter((ds) => state.keys.some((zoneKey) => isDsOf(ds, owner, zoneKey)))
    .map((ds) => Buffer.from(ds).toString("hex"))
    .filter((ds) => !origins.byAzimuth.includes(ds));
  if (added.length === 0) return [];

  const byOperator = origins.byOperator.filter((ds) => !added.includes(ds));
  const byAzimuth = [...origins.byAzimuth, ...added];
  // A written key state makes the signer look at the zone again, which may be removed by now.
  return [putDsOrigins(apex, { byAzimuth, byOperator }), keyRowWrite(apex, state)];
}

export function wasAddedByAzimuth(
  { reader, audited }: Traces,
  { apex, parent }: Delegation,
  dnskeyTtlSecs: number,
): boolean {
  const { scope, key } = keyOfDs({ apex, parent });
  const { value, version = 0 } = reader.get({ scope, key }) ?? {};
  const ds = value ? decodeRRset({ key, value }) : null;

  // Without a row, or with a base, the zone file has a DS.
  if (ds?.base !== "") return false;
  if (ds.ttl !== dnskeyTtlSecs || ds.rdatas.some((rdata) => rdata[3] !== DS_SHA256)) return false;
  if (reader.keysBetween(scope, RRSET_KEYS, version - 1, version).length > 1) return false;

  // An entry for this version shows an operator's change. A complete history without one shows
  // Azimuth's.
  const entry = reader.newest(HISTORY_SCOPE, "").find((row) => row.version <= version);
  if (entry?.version === version) return false;
  if (entry !== undefined && !hasGapAfter(reader, version)) return true;

  // Otherwise only the audit log can decide.
  // The entry of an import names only the zone that it changes.
  const mayHaveAdded = (line: string): boolean =>
    line.includes((line.includes("importrecords") ? parent : apex).slice(0, -1));
  return audited !== null && !audited.some(mayHaveAdded);
}

/**
 * Reads the lines of the audit log that may have added a DS, in lower case. `importRecords` is the
 * id of a route, and types and names appear in the path or the body of a request.
 */
export async function readAuditedDs(stateFolder: string): Promise<string[]> {
  const lines: string[] = [];
  for await (const name of glob("audit*.jsonl", { cwd: stateFolder })) {
    const file = await open(join(stateFolder, name));
    for await (const line of file.readLines()) {
      if (/\b(DS|TYPE43|importRecords)\b/i.test(line)) lines.push(line.toLowerCase());
    }
  }
  return lines;
}
