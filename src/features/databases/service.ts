// SPDX-License-Identifier: Apache-2.0
/**
 * Decides when to poll for new versions of geographic databases, receives those that are uploaded,
 * and reports the results. A thread of its own does the work (src/features/databases/install.ts).
 *
 * Invariants
 *   D1  One new version at a time: a comparison needs the memory of two tables. A rollback compares
 *       nothing and never waits.
 *   D2  After a failure the next attempt is after RETRY_MS, then twice as long each time, and never
 *       later than without a failure. The times are in files beside the databases, so they survive
 *       a restart.
 *   D3  Servers poll at different times. In a cluster the first one does so for all (sharing.ts).
 */

import { rm } from "node:fs/promises";
import { hashLabel, mixHash, NAME_HASH_ROOT } from "../../base/common/hash.ts";
import { defaultCountryFile } from "../../base/system/default-country.ts";
import { receiveFile } from "../../base/system/receive-file.ts";
import { getCluster } from "../../cluster/access.ts";
import { builtinFile, packagedFile } from "../../reconciler/compile/builtin-map.ts";
import type { StoreChanges } from "../../reconciler/desired/store.ts";
import { defineService } from "../../reconciler/service-host/service.ts";
import type { Log } from "../../runtime/telemetry/log.ts";
import { type Family, family } from "../../runtime/telemetry/metrics.ts";
import type { TransitionRing } from "../../runtime/telemetry/transitions.ts";
import type { LastGood } from "../../runtime/threads/messages.ts";
import type { DatabaseConfig } from "../../state/config/node/databases.ts";
import {
  DATABASE_SCOPE,
  type DatabaseOffer,
  type DatabaseOutcome,
  type DatabaseReply,
  type DatabaseRequest,
  type DatabaseStatus,
} from "../../state/documents/databases.ts";
import { type Symptom, warned } from "../../state/documents/symptom.ts";
import { buildTime } from "../../steering/mmdb/build-time.ts";
import type { GeoMap } from "../../steering/resource/types.ts";
import { type DatabaseNote, databaseStamp, databaseStatus, offeredTo, readNote } from "./files.ts";
import { type ClusterPlace, createSharing, type Sharing } from "./sharing.ts";
import { type DatabaseOrder, type DatabaseThread, startDatabaseThread } from "./thread.ts";

const RETRY_MS = 300_000;
/** D3: part of the interval. */
const SPREAD = 0.25;
/** Between two readings of the notes, which commands write too. Milliseconds. */
const STEP_MS = 5000;
/** The options of a scheduled poll. */
const POLL: Pick<DatabaseRequest, "force" | "dryRun"> = { force: false, dryRun: false };

export interface Databases {
  configured(loaded: Pick<LastGood, "node" | "state">): void;
  /** To be called often; does something every few seconds. */
  tick(): void;
  onStore(changes: StoreChanges): void;
  /** The databases that are kept fresh. */
  list(): readonly DatabaseStatus[];
  /** Receives a new version and puts it in use, unless it is refused. */
  put(offer: DatabaseOffer): Promise<DatabaseReply>;
  change(request: DatabaseRequest): Promise<DatabaseReply>;
  warnings(): readonly string[];
  symptoms(): readonly Symptom[];
  metrics(): readonly Family[];
  close(): Promise<void>;
}

export interface DatabasesOptions {
  readonly configFile: string;
  readonly entry: URL;
  /** Name of this node. */
  readonly name: string;
  readonly log: Pick<Log, "info" | "error">;
  readonly transitions: Pick<TransitionRing, "record">;
  /** UNIX time in milliseconds. */
  readonly now: () => number;
  /** Not given for a single server. */
  readonly cluster?: ClusterPlace | undefined;
}

/** When the next poll is due; `part` is this server's own, 0..1. */
export function nextPollAt(
  { everyMs }: Pick<DatabaseConfig, "everyMs">,
  { failures, lookedAt }: Pick<DatabaseNote, "failures" | "lookedAt">,
  part: number,
): number {
  if (lookedAt === 0) return 0;
  const usual = everyMs * (1 - SPREAD * part);
  return lookedAt + (failures === 0 ? usual : Math.min(usual, RETRY_MS * 2 ** (failures - 1)));
}

export const service = defineService("databases", (host) => {
  const { data, entries, log, transitions, stateFolder, store } = host;
  const { role } = getCluster(host.services);
  const canPublish = (): boolean => role() === "leader" || role() === "member";
  return createDatabases({
    configFile: data.configFile,
    entry: entries.database,
    name: data.node.name,
    log,
    transitions,
    now: Date.now,
    cluster: data.node.cluster ? { stateFolder, store, canPublish } : undefined,
  });
});

export function createDatabases(options: DatabasesOptions): Databases {
  const { name, now } = options;
  const ages = createAges();
  const work = createWork(options);
  const sharing =
    options.cluster && createSharing({ ...options.cluster, name, now, run: work.run });
  let wanted: readonly DatabaseConfig[] = [];
  let notes = new Map<string, DatabaseNote>();
  let files = (): readonly string[] => [];
  let steppedAt = Number.NEGATIVE_INFINITY;

  /** Gives each job the database as it is configured now; the notes may differ afterwards. */
  const within = async (
    id: string,
    job: (database: DatabaseConfig) => Promise<DatabaseReply>,
  ): Promise<DatabaseReply> => {
    const database = wanted.find((one) => one.id === id);
    if (database === undefined) return { result: "unknown" };
    const reply = await job(database);
    steppedAt = Number.NEGATIVE_INFINITY;
    return reply;
  };
  return {
    configured({ node, state }) {
      wanted = node.databases ?? [];
      const { maps } = state;
      const own = wanted.flatMap(({ file, isBuiltin }) => (isBuiltin ? [] : file));
      files = () => [...new Set([...maps.flatMap(databasesOf), ...own])];
      steppedAt = Number.NEGATIVE_INFINITY;
    },
    tick() {
      if (now() < steppedAt + STEP_MS) return;
      steppedAt = now();
      notes = new Map(wanted.map(({ id, file }) => [id, readNote(file)]));
      sharing?.step(wanted);
      if (work.isBusy()) return;
      const due = wanted.find((one) => isDue(options, sharing, one, notes.get(one.id)!));
      if (due !== undefined)
        void within(due.id, (one) =>
          work.update(one, { ...POLL, accepted: sharing?.digestOf(one) }),
        );
    },
    onStore(changes) {
      if (changes?.some(({ scope }) => scope === DATABASE_SCOPE) ?? true)
        steppedAt = Number.NEGATIVE_INFINITY;
    },
    list: () => wanted.map(databaseStatus),
    put: (offer) => within(offer.id, (database) => work.put(database, offer)),
    change: ({ id, action, ...options }) =>
      within(id, (database) =>
        action === "update" ? work.update(database, options) : work.rollback(database),
      ),
    warnings: () => [
      ...[...notes].flatMap(([id, note]) => warningOf(id, note)),
      ...(sharing?.warnings() ?? []),
    ],
    symptoms() {
      return warned("databases", [...this.warnings(), ...oldOnes(ages(files(), now()))]);
    },
    metrics: () => [ages(files(), now()), ...familiesOf(notes)],
    close() {
      sharing?.close();
      return work.close();
    },
  };
}

function isDue(
  { name, now }: DatabasesOptions,
  sharing: Sharing | undefined,
  database: DatabaseConfig,
  note: DatabaseNote,
): boolean {
  const polls = database.url === "" ? "never" : (sharing?.polls(database) ?? "usual");
  if (polls !== "usual") return polls === "now";
  return now() >= nextPollAt(database, note, hashPart(`${name} ${database.id}`));
}

/** Runs the threads, and reports their outcomes in the log and as transitions. */
function createWork({ configFile: config, entry, log, transitions, now }: DatabasesOptions) {
  const threads = new Set<DatabaseThread>();
  let isBusy = false;
  const announce = (id: string, { result, detail }: DatabaseOutcome): void => {
    if (result === "current") return;
    const fields = { database: id, detail };
    if (result === "updated") log.info(fields, "a new version of a database is in use");
    else if (result === "restored")
      log.info(fields, "the previous version of a database is in use");
    else log.error(fields, "a database was not updated, and the version in use stays");
    const about = { kind: "server", subject: `database ${id}`, from: "in use" } as const;
    transitions.record({ atMs: now(), ...about, to: result, reason: detail });
  };
  const run = async (database: DatabaseConfig, order: DatabaseOrder): Promise<DatabaseOutcome> => {
    const thread = startDatabaseThread(entry, { config, database, order });
    threads.add(thread);
    const outcome = await thread.outcome;
    threads.delete(thread);
    if (outcome === null)
      return { result: "failed", detail: "the server is stopping", report: null };
    if (order.kind !== "examine" && !("dryRun" in order && order.dryRun))
      announce(database.id, outcome);
    return outcome;
  };
  /** D1 */
  const alone = async (job: () => Promise<DatabaseOutcome>): Promise<DatabaseReply> => {
    if (isBusy) return { result: "busy" };
    isBusy = true;
    try {
      return await job();
    } finally {
      isBusy = false;
    }
  };
  return {
    run,
    isBusy: () => isBusy,
    update: (
      database: DatabaseConfig,
      options: typeof POLL & { readonly accepted?: string | undefined },
    ) => alone(() => run(database, { kind: "update", ...options })),
    rollback: (database: DatabaseConfig) => run(database, { kind: "rollback" }),
    put: (database: DatabaseConfig, { content, sha256, force, dryRun }: DatabaseOffer) =>
      alone(async () => {
        const file = offeredTo(database.file);
        try {
          const wrong = await receiveFile(content, file, sha256);
          if (wrong !== null) return { result: "failed", detail: wrong, report: null };
          return await run(database, { kind: "put", file, force, dryRun });
        } finally {
          await rm(file, { force: true });
        }
      }),
    close: async (): Promise<void> => {
      await Promise.all([...threads].map((thread) => thread.stop()));
    },
  };
}

/** Always the same for the same text, 0..1. */
function hashPart(text: string): number {
  const octets = new TextEncoder().encode(text);
  return mixHash(hashLabel(NAME_HASH_ROOT, octets, 0, octets.length)) / 2 ** 32;
}

function databasesOf(map: GeoMap): readonly string[] {
  const cityFile = map.isBuiltin ? builtinFile(map) : map.cityFile;
  return [cityFile, map.countryFile, map.asnFile].filter((file) => file !== "");
}

function warningOf(id: string, { error, state, detail }: DatabaseNote): readonly string[] {
  if (error !== "") return [`database ${id} could not be updated: ${error}`];
  return state === "refused" ? [`a new version of database ${id} was refused: ${detail}`] : [];
}

const [OLD_DAYS, OLD_PACKAGED_DAYS] = [45, 365];

/** Not that of `country: default`, which nobody renews. */
function oldOnes({ samples }: Family): readonly string[] {
  return samples.flatMap(({ labels: { file = "" }, value }) => {
    const days = Math.floor(value / 86_400);
    if (file === packagedFile()) {
      const remedy = "upgrade Azimuth, or add `builtin: {}` to node.databases";
      return days > OLD_PACKAGED_DAYS ? `the built-in database is ${days} days old: ${remedy}` : [];
    }
    return days > OLD_DAYS && file !== defaultCountryFile() ? `${file} is ${days} days old` : [];
  });
}

function familiesOf(notes: ReadonlyMap<string, DatabaseNote>): readonly Family[] {
  const samples = (value: (note: DatabaseNote) => number) =>
    [...notes].map(([database, note]) => ({ labels: { database }, value: value(note) }));
  return [
    family(
      "azimuth_database_update_failures",
      samples(({ failures }) => failures),
    ),
    family(
      "azimuth_database_refused",
      samples(({ state }) => (state === "refused" ? 1 : 0)),
    ),
  ];
}

/** The age of each database file. A file is opened again only when it has changed. */
function createAges(): (files: readonly string[], now: number) => Family {
  const known = new Map<string, { readonly stamp: string; readonly builtAt: number | null }>();
  return (files, now) =>
    family(
      "azimuth_database_age_seconds",
      files.flatMap((file) => {
        const stamp = databaseStamp(file);
        const before = known.get(file);
        const found = before?.stamp === stamp ? before : { stamp, builtAt: buildTime(file) };
        known.set(file, found);
        if (found.builtAt === null) return [];
        return [{ labels: { file }, value: Math.max(0, Math.round((now - found.builtAt) / 1000)) }];
      }),
    );
}
