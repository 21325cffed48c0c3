// SPDX-License-Identifier: Apache-2.0
/**
 * Merges the old store of this server into the store of its cluster. A server has an old store after it has joined
 * a cluster as a single server, or after etcd was restored and has received other changes than this server has.
 *
 * Where the two stores conflict, the cluster wins, and the old row is listed in a file for the operator. Example:
 * both have changed the endpoint edge/fra1, and only the old store has the endpoint edge/ams1. Then ams1 is added
 * to the cluster, and the old change of fra1 is listed. A follower cannot write, so it only lists.
 *
 * Nothing here reads the table, which still has what this server served before. Every step can be repeated after
 * a crash without changing anything twice.
 */

import { rmSync } from "node:fs";
import { basename, join } from "node:path";
import { setTimeout as pause, setImmediate as turn } from "node:timers/promises";
import { createProducer } from "../../reconciler/desired/catalog-producer.ts";
import { TSIG_SCOPE } from "../../reconciler/desired/stored-keys.ts";
import {
  createCombineContext,
  readStoredConfiguration,
} from "../../reconciler/desired/stored-steering.ts";
import { ZONES_SCOPE } from "../../reconciler/desired/stored-zone-rows.ts";
import { AS_SERVED } from "../../reconciler/reload/config-reader.ts";
import { joinRows } from "../../reconciler/resources/join.ts";
import { loadConfig } from "../../state/config/load.ts";
import { DATABASE_SCOPE } from "../../state/documents/databases.ts";
import { STEERING_PAST_SCOPE, ZONES_PAST_SCOPE } from "../../state/merge/configuration.ts";
import { mergeSteering } from "../../state/merge/steering/merge.ts";
import { readStoredOverrides } from "../../state/merge/steering/merge-rows.ts";
import { CATALOGS_SCOPE, writesOfLaterSerial } from "../../state/store/catalog-rows.ts";
import { CHALLENGE_SCOPE } from "../../state/store/challenge-rows.ts";
import { HISTORY_SCOPE, PIECES_SCOPE } from "../../state/store/history-rows.ts";
import { KEY_SCOPES } from "../../state/store/key-rows.ts";
import { LOOKUP_SCOPE } from "../../state/store/lookup-rows.ts";
import { INVITATIONS_SCOPE, MEMBERS_SCOPE } from "../../state/store/member-rows.ts";
import { OWN_DS_SCOPE } from "../../state/store/own-ds-rows.ts";
import { OWN_NS_SCOPE } from "../../state/store/own-ns-rows.ts";
import { type LiveRow, openStoreReader, type StoreReader } from "../../state/store/reader.ts";
import { REMOVALS_SCOPE, REPLACED_SCOPE } from "../../state/store/removal-rows.ts";
import { SIGN_OUT_SCOPE } from "../../state/store/sign-out-rows.ts";
import { readOverrides, STEERING_SCOPE } from "../../state/store/steering-rows.ts";
import {
  createTokenTransaction,
  isRevoked,
  listJoiningTokens,
  readTokens,
  TOKEN_SCOPE,
} from "../../state/store/token-rows.ts";
import { LAST_SERIALS_SCOPE, ZONE_SCOPES } from "../../state/store/zone-rows.ts";
import { findZoneByApex } from "../../steering/resource/changes.ts";
import { viewOfFiles } from "../../steering/resource/overlay/view.ts";
import type { DesiredState } from "../../steering/resource/types.ts";
import { commitMergeStep, type Merge, noteLost, type Step, type Takeover } from "./merge.ts";
import { takeZones } from "./replaced-zones.ts";

const UNMERGED_HEADING = [
  "This server had these changes before its store was replaced by that of the cluster.",
  "They are not served. Make those again that you need, and remove this file.",
];
/** A row of a key has one or two kilobytes, and a transaction must stay small. */
const KEY_ROWS_AT_ONCE = 250;
const NO_STEP = { reads: [], writes: [] };

/** Scopes that have a step of their own, or that are dropped without a note. */
const HANDLED_SCOPES: readonly string[] = [
  ZONES_SCOPE,
  STEERING_SCOPE,
  CATALOGS_SCOPE,
  OWN_DS_SCOPE,
  OWN_NS_SCOPE,
  TSIG_SCOPE,
  TOKEN_SCOPE,
  // The serials of deleted zones, by which nothing is served.
  LAST_SERIALS_SCOPE,
  // These hold no changes of an operator. The cluster has its own.
  STEERING_PAST_SCOPE,
  ZONES_PAST_SCOPE,
  LOOKUP_SCOPE,
  DATABASE_SCOPE,
  HISTORY_SCOPE,
  PIECES_SCOPE,
  REMOVALS_SCOPE,
  REPLACED_SCOPE,
  SIGN_OUT_SCOPE,
  MEMBERS_SCOPE,
  INVITATIONS_SCOPE,
  // A store may have such rows, but nothing reads them.
  "doubts",
];

/**
 * Merges the old store in the file `name`, and removes that file. Returns false if the store of the cluster
 * has not replaced the old one yet. Rejects with the reason of a failure.
 */
export async function takeStore(takeover: Takeover, name: string): Promise<boolean> {
  const { host } = takeover;
  const old = openStoreReader(host.stateFolder, name);
  const lost: string[] = [];
  try {
    const [before, now] = [old.head(), host.store.reader.head()];
    // `resets` counts how often a store was replaced by a copy.
    const isSameStore = before.resets === now.resets && before.digest === now.digest;
    if (isSameStore) return false;

    const loaded = loadConfig(host.data.configFile, AS_SERVED).value;
    if (loaded === null) throw new Error("the configuration has errors");
    const lacksRevision =
      loaded.awaitsRevision || (takeover.isFollower && loaded.revision === undefined);
    if (lacksRevision) throw new Error("the cluster has sent no revision yet");

    await mergeAllRows({ ...takeover, name, old, loaded, lost });
    takeover.unmerged.write(
      `${basename(name, ".db")}.${before.digest.toString(16)}`,
      UNMERGED_HEADING,
      lost,
    );
  } finally {
    old.close();
  }

  // The database, and SQLite's two files beside it.
  for (const suffix of ["", "-wal", "-shm"])
    rmSync(join(host.stateFolder, name + suffix), { force: true });
  host.log.info(
    { unmerged: lost.length },
    "the earlier store of this server was merged into that of the cluster",
  );
  return true;
}

/**
 * Merges tokens, keys, zones, steering, catalogs and then all other scopes. Each `commitMergeStep`
 * is one transaction. `noteLost` lists a row of the old store only if the cluster does not have the
 * same afterwards.
 */
async function mergeAllRows(merging: Merge): Promise<void> {
  const { host, old, loaded, isFollower } = merging;
  const read = () => readStoredConfiguration(host.data.configFile, loaded, host.store.reader);

  // An empty write fails unless `loaded` is the revision in force. So nothing is merged against other files.
  if (!isFollower) await commitMergeStep(merging, () => NO_STEP);

  await takeTokens(merging);
  await takeKeys(merging);
  await takeZones(merging, read().state);

  // Read the configuration again, now with the zones that were just copied.
  const { state, merged } = read();
  for (const { apex } of host.configuration.state.loaded.state.zones) {
    if (!findZoneByApex(state, apex))
      merging.lost.push(
        `; the zone ${apex} is no longer served: the files of the cluster lack it\n`,
      );
  }

  await takeSteering(merging, merged?.files.state ?? state);
  if (!isFollower) await takeCatalogs(merging, state);

  for (const scope of old.scopes("")) {
    const isOfZoneOrKey = scope.startsWith(ZONE_SCOPES) || scope.startsWith(KEY_SCOPES);
    if (!isOfZoneOrKey && !HANDLED_SCOPES.includes(scope)) await takeOtherScope(merging, scope);
  }

  // A follower cannot raise serials. Its reports ask the cluster to raise those in `serials`, and
  // it waits for that. It waits only while the hold lasts, during which a joining server keeps
  // serving its former table.
  while (merging.serials.size > 0 && host.joining.isHolding())
    await pause(100, null, { ref: false });
}

/**
 * Merges DNSSEC and TSIG keys. This comes before the zones, which would otherwise get new DNSSEC keys that their
 * DS does not point to. If the cluster has keys for a zone, those stay. The keyring of this server shares the
 * private keys afterwards.
 */
async function takeKeys(merging: Merge): Promise<void> {
  const { reader } = merging.host.store;
  const scopes = [...merging.old.scopes(KEY_SCOPES), OWN_DS_SCOPE, OWN_NS_SCOPE, TSIG_SCOPE];

  for (let offset = 0; offset < scopes.length; offset += KEY_ROWS_AT_ONCE) {
    const rows = scopes
      .slice(offset, offset + KEY_ROWS_AT_ONCE)
      .flatMap((scope) => merging.old.list(scope));
    if (merging.isFollower) await turn();
    else await commitMergeStep(merging, () => putNewRows(reader, rows));
    for (const { scope, key } of rows) noteLost(merging, scope, key);
  }
}

/** Merges API tokens. Revocations that the cluster lacks are left to the service "tokens", which remembers them. */
async function takeTokens(merging: Merge): Promise<void> {
  const oldTokens = readTokens(merging.old);
  if (oldTokens.size === 0) return;

  const present = () => readTokens(merging.host.store.reader);
  if (!merging.isFollower)
    await commitMergeStep(merging, () =>
      createTokenTransaction(listJoiningTokens(present(), oldTokens)),
    );

  const merged = present();
  for (const [hash, row] of oldTokens) {
    const inCluster = merged.get(hash);
    const isValidInCluster = inCluster !== undefined && !isRevoked(inCluster);
    if (isRevoked(row) || isValidInCluster) continue;

    merging.lost.push(`; the token ${row.name} of this server is not valid in the cluster\n`);
  }
}

/** Writes the rows that the store of the cluster has never had. A row that it has deleted does not return. */
function putNewRows(reader: StoreReader, rows: readonly LiveRow[]): Step {
  const fresh = rows.filter((row) => reader.get(row) === null);
  return {
    reads: [],
    writes: fresh.map(({ scope, key, value }) => ({ kind: "put", scope, key, value })),
  };
}

/** Merges the changes of POPs, pools, endpoints and policies. `state`: the files, with the zones of the API. */
async function takeSteering(merging: Merge, state: DesiredState): Promise<void> {
  const { host, old, loaded } = merging;
  const { reader } = host.store;
  const oldRows = readOverrides(old).rows;
  if (oldRows.size === 0) return;
  const context = createCombineContext(host.data.configFile, () => loaded.node);

  // Whether the old row of this key must not be written. A follower writes none. If the old store
  // was once that of the cluster (it has a `position` in its log), a row that the cluster has or
  // has deleted may be this very row.
  const isClosed = (key: string): boolean =>
    merging.isFollower ||
    (old.head().position > 0 && reader.get({ scope: STEERING_SCOPE, key }) !== null);

  let lost: readonly string[] = [];
  const prepare = () => {
    const overrides = readStoredOverrides(reader);
    const merged = mergeSteering(viewOfFiles(state), overrides, context, reader);
    const cluster = { merged, overrides, context, core: host.loop.core };
    const joined = joinRows(cluster, oldRows, isClosed);
    lost = joined.lost;
    return { reads: [{ scope: STEERING_SCOPE, prefix: "" }], writes: joined.writes };
  };

  if (merging.isFollower) prepare();
  else await commitMergeStep(merging, prepare);
  for (const key of lost) noteLost(merging, STEERING_SCOPE, key);
}

/** Updates the catalogs. This server's secondaries must not get one that lacks its zones, or has a lower serial. */
async function takeCatalogs(merging: Merge, state: DesiredState): Promise<void> {
  const { reader } = merging.host.store;
  const producer = createProducer();
  producer.want(state);

  const prepareNextStep = () => {
    const step = producer.next(reader);
    return typeof step === "string" ? NO_STEP : step;
  };
  // The producer returns a step to write, "more" if it needs another call first, or "done".
  for (let next = producer.next(reader); next !== "done"; next = producer.next(reader)) {
    // `commitMergeStep` may repeat a step after a conflict, so the step is prepared anew each time.
    await (next === "more" ? turn() : commitMergeStep(merging, prepareNextStep));
  }

  // Raise each catalog's serial to follow the one that this server has served.
  for (const { key } of merging.old.list(CATALOGS_SCOPE)) {
    await commitMergeStep(merging, () => ({
      reads: [],
      writes: writesOfLaterSerial(reader, merging.old, key),
    }));
  }
}

/** ACME challenges are merged so that they still expire. Rows of any other scope are only listed. */
async function takeOtherScope(merging: Merge, scope: string): Promise<void> {
  const rows = merging.old.list(scope);
  if (scope !== CHALLENGE_SCOPE) {
    for (const { key } of rows) noteLost(merging, scope, key);
    await turn();
  } else if (!merging.isFollower) {
    await commitMergeStep(merging, () => putNewRows(merging.host.store.reader, rows));
  }
}
