// SPDX-License-Identifier: Apache-2.0
/**
 * Merges a store that was replaced by that of a cluster: the one of a single server that has joined, or of a
 * server on the losing side after etcd was restored.
 *
 * Where the two contradict each other, the cluster keeps what it has. Nothing here reads the table, which still
 * has what this server served before. A step that is repeated after a crash changes nothing.
 */

import { rmSync } from "node:fs";
import { basename, join } from "node:path";
import { setTimeout as pause, setImmediate as turn } from "node:timers/promises";
import { loadConfig } from "../../config/load.ts";
import { DATABASE_SCOPE } from "../../documents/databases.ts";
import { merge } from "../../merge/steering/merge.ts";
import { AS_SERVED } from "../../reload/config-reader.ts";
import { zoneAt } from "../../resource/changes.ts";
import { viewOfFiles } from "../../resource/overlay/view.ts";
import type { DesiredState } from "../../resource/types.ts";
import { TSIG_SCOPE } from "../../runtime-config/stored-keys.ts";
import { combineContext, readStored } from "../../runtime-config/stored-steering.ts";
import { ZONES_SCOPE } from "../../runtime-config/stored-zone-rows.ts";
import { DOUBTS_SCOPE } from "../../store/doubt-rows.ts";
import { HISTORY_SCOPE, PIECES_SCOPE } from "../../store/history-rows.ts";
import { MARK_SCOPE } from "../../store/journal-rows.ts";
import { KEY_SCOPES } from "../../store/key-rows.ts";
import { LOOKUP_SCOPE } from "../../store/lookup-rows.ts";
import { INVITATIONS_SCOPE, MEMBERS_SCOPE } from "../../store/member-rows.ts";
import { OWN_DS_SCOPE } from "../../store/own-ds-rows.ts";
import { type LiveRow, openStoreReader, type StoreReader } from "../../store/reader.ts";
import { readOverrides, STEERING_SCOPE } from "../../store/steering-rows.ts";
import { LAST_SERIALS_SCOPE, ZONE_SCOPES } from "../../store/zone-rows.ts";
import { CHALLENGE_SCOPE } from "../acme/challenge.ts";
import { createProducer } from "../catalogs/producer.ts";
import { CATALOGS_SCOPE, writesOfLaterSerial } from "../catalogs/rows.ts";
import { joinRows } from "../resources/join.ts";
import { SIGN_OUT_SCOPE } from "../sessions/service.ts";
import { isRevoked, joiningTokens, readTokens, TOKEN_SCOPE, tokenChange } from "../tokens/rows.ts";
import type { Takeover } from "./journals.ts";
import { type Merge, noteLost, type Step, write } from "./merge.ts";
import { takeZones } from "./replaced-zones.ts";

const COMMENT = [
  "This server had these changes before its store was replaced by that of the cluster.",
  "They are not served. Make those again that you need, and remove this file.",
];
/** A row has one or two kilobytes. */
const KEY_ROWS_AT_ONCE = 250;
const NO_STEP = { reads: [], writes: [] };

/** True when the file is gone, false if it waits. Rejects with the reason of a failure. */
export async function takeStore(t: Takeover, name: string): Promise<boolean> {
  const { host } = t;
  const old = openStoreReader(host.stateFolder, name);
  const lost: string[] = [];
  try {
    const [before, now] = [old.head(), host.store.reader.head()];
    if (before.resets === now.resets && before.digest === now.digest) return false;
    const loaded = loadConfig(host.data.configFile, AS_SERVED).value;
    if (loaded === null) throw new Error("the configuration has errors");
    if (loaded.awaitsRevision || (t.isFollower && loaded.revision === undefined)) {
      throw new Error("the cluster has sent no revision yet");
    }
    await takeAll({ ...t, name, old, loaded, lost });
    t.unmerged.write(`${basename(name, ".db")}.${before.digest.toString(16)}`, COMMENT, lost);
  } finally {
    old.close();
  }
  for (const end of ["", "-wal", "-shm"])
    rmSync(join(host.stateFolder, name + end), { force: true });
  host.log.info(
    { unmerged: lost.length },
    "the earlier store of this server was merged into that of the cluster",
  );
  return true;
}

async function takeAll(m: Merge): Promise<void> {
  const { host, old, loaded, isFollower } = m;
  const read = () => readStored(host.data.configFile, loaded, host.store.reader);
  // It succeeds only if this is the configuration of the cluster.
  if (!isFollower) await write(m, () => NO_STEP);
  await takeTokens(m);
  await takeKeys(m);
  await takeZones(m, read().state);
  const { state, merged } = read();
  for (const { apex } of host.configuration.state.loaded.state.zones) {
    if (!zoneAt(state, apex))
      m.lost.push(`; the zone ${apex} is no longer served: the files of the cluster lack it\n`);
  }
  await takeSteering(m, merged?.files.state ?? state);
  if (!isFollower) await takeCatalogs(m, state);
  // The last serials are of deleted zones: nobody has written them, and nothing is served by them.
  // Lookups and versions of databases are no changes of an operator, and the cluster makes its own.
  const done = [
    ZONES_SCOPE,
    STEERING_SCOPE,
    CATALOGS_SCOPE,
    LAST_SERIALS_SCOPE,
    LOOKUP_SCOPE,
    DATABASE_SCOPE,
    HISTORY_SCOPE,
    PIECES_SCOPE,
    DOUBTS_SCOPE,
    OWN_DS_SCOPE,
    TSIG_SCOPE,
    TOKEN_SCOPE,
    SIGN_OUT_SCOPE,
    MEMBERS_SCOPE,
    INVITATIONS_SCOPE,
  ];
  for (const scope of old.scopes("")) {
    const isDone = scope.startsWith(ZONE_SCOPES) || scope.startsWith(KEY_SCOPES);
    if (!isDone && !done.includes(scope)) await takeRows(m, scope);
  }
  // A follower cannot raise serials: its reports ask the cluster to.
  while (m.serials.size > 0 && host.joining.isHolding()) await pause(100, null, { ref: false });
}

/**
 * A zone keeps the keys that its DS points to, unless the cluster has others. They come before the zones,
 * which would otherwise get new ones. The keyring of this server then shares the private keys.
 * Zones need their TSIG keys too.
 */
async function takeKeys(m: Merge): Promise<void> {
  const { reader } = m.host.store;
  const scopes = [...m.old.scopes(KEY_SCOPES), OWN_DS_SCOPE, TSIG_SCOPE];
  for (let at = 0; at < scopes.length; at += KEY_ROWS_AT_ONCE) {
    const rows = scopes.slice(at, at + KEY_ROWS_AT_ONCE).flatMap((scope) => m.old.list(scope));
    if (m.isFollower) await turn();
    else await write(m, () => stepOfFresh(reader, rows));
    for (const { scope, key } of rows) noteLost(m, scope, key);
  }
}

/** Revocations that the cluster lacks are made by the service of tokens, which remembers them. */
async function takeTokens(m: Merge): Promise<void> {
  const own = readTokens(m.old);
  if (own.size === 0) return;
  const present = () => readTokens(m.host.store.reader);
  if (!m.isFollower) await write(m, () => tokenChange(joiningTokens(present(), own)));
  const merged = present();
  for (const [hash, row] of own) {
    const kept = merged.get(hash);
    if (isRevoked(row) || (kept !== undefined && !isRevoked(kept))) continue;
    m.lost.push(`; the token ${row.name} of this server is not valid in the cluster\n`);
  }
}

/** Puts the rows that the store has never had. */
function stepOfFresh(reader: StoreReader, rows: readonly LiveRow[]): Step {
  const fresh = rows.filter((row) => reader.get(row) === null);
  return {
    reads: [],
    writes: fresh.map(({ scope, key, value }) => ({ kind: "put", scope, key, value })),
  };
}

/** `state`: the files, with the zones of the API. */
async function takeSteering(m: Merge, state: DesiredState): Promise<void> {
  const { host, old, loaded } = m;
  const { reader } = host.store;
  const { revision } = loaded;
  const own = readOverrides(old).rows;
  if (own.size === 0) return;
  const context = combineContext(host.data.configFile, () => loaded.node);
  // With a common past, a row that the cluster has deleted may be this one.
  const isClosed = (key: string): boolean =>
    m.isFollower ||
    (old.head().position > 0 && reader.get({ scope: STEERING_SCOPE, key }) !== null);
  let lost: readonly string[] = [];
  const prepare = () => {
    const overrides = readOverrides(reader);
    const merged = merge(viewOfFiles(state), overrides, revision, context);
    const cluster = { merged, overrides, revision, context, core: host.loop.core };
    const joined = joinRows(cluster, own, isClosed);
    lost = joined.lost;
    return { reads: [{ scope: STEERING_SCOPE, prefix: "" }], writes: joined.writes };
  };
  if (m.isFollower) prepare();
  else await write(m, prepare);
  for (const key of lost) noteLost(m, STEERING_SCOPE, key);
}

/** The secondaries of this server must get no catalog that lacks its zones, and none with a lower serial. */
async function takeCatalogs(m: Merge, state: DesiredState): Promise<void> {
  const { reader } = m.host.store;
  const producer = createProducer();
  producer.want(state);
  const produce = async (): Promise<void> => {
    for (let found = producer.next(reader); found !== "done"; found = producer.next(reader)) {
      await (found === "more" ? turn() : write(m, nextStep));
    }
  };
  const nextStep = () => {
    const step = producer.next(reader);
    return typeof step === "string" ? NO_STEP : step;
  };
  await produce();
  for (const { key } of m.old.list(CATALOGS_SCOPE)) {
    await write(m, () => ({ reads: [], writes: writesOfLaterSerial(reader, m.old, key) }));
  }
}

/** Challenges must still expire, and journals that were taken must not come again. */
async function takeRows(m: Merge, scope: string): Promise<void> {
  const rows = m.old.list(scope);
  if (scope !== CHALLENGE_SCOPE && scope !== MARK_SCOPE) {
    for (const { key } of rows) noteLost(m, scope, key);
    await turn();
  } else if (!m.isFollower) {
    await write(m, () => stepOfFresh(m.host.store.reader, rows));
  }
}
