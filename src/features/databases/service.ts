// SPDX-License-Identifier: Apache-2.0
/**
 * The service for geographic databases: schedules polls for new versions, receives uploads, and
 * reports the results. A separate thread does the work (src/features/databases/install.ts).
 *
 * Invariants
 *   D1  One new version at a time: a comparison needs the memory of two tables. A rollback compares
 *       nothing and never waits.
 *   D2  After a failure the next attempt is after RETRY_MS, then twice as long each time, and never
 *       later than without a failure. The times are in files beside the databases, so they survive
 *       a restart.
 *   D3  Servers poll at different times. In a cluster the earliest one polls for all (sharing.ts).
 */

import { rm } from "node:fs/promises";
import { computeBackoff } from "../../base/common/backoff.ts";
import { hashLabel, mixHash, NAME_HASH_ROOT } from "../../base/common/hash.ts";
import { defaultCountryFile } from "../../base/system/default-country.ts";
import { receiveFile } from "../../base/system/receive-file.ts";
import { getCluster } from "../../cluster/access.ts";
import {
  chooseBuiltinDatabase,
  findPackagedDatabase,
} from "../../reconciler/compile/builtin-map.ts";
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
import { type Symptom, symptomsFromWarnings } from "../../state/documents/symptom.ts";
import { readDatabaseBuildTime } from "../../steering/mmdb/build-time.ts";
import type { GeoMap } from "../../steering/resource/types.ts";
import {
  type DatabaseNote,
  databaseStamp,
  prepareUploadPath,
  readDatabaseStatus,
  readNote,
} from "./files.ts";
import { createSharing, type Sharing } from "./sharing.ts";
import type { ClusterPlace } from "./sync-database.ts";
import { type DatabaseOrder, type DatabaseThread, startDatabaseThread } from "./thread.ts";

const RETRY_MS = 300_000;
/**
 * Each server shortens its poll interval by up to this fraction, so that servers poll at different
 * times (D3).
 */
const SPREAD = 0.25;
/**
 * Interval at which the results of the last update checks are read from disk, since commands write
 * them too. Milliseconds.
 */
const STEP_MS = 5000;
/** The options of a scheduled poll. */
const POLL: Pick<DatabaseRequest, "force" | "dryRun"> = { force: false, dryRun: false };

export interface Databases {
  configured(loaded: Pick<LastGood, "node" | "state">): void;
  /** To be called often; does something every few seconds. */
  tick(): void;
  onStore(changes: StoreChanges): void;
  /** The status of the databases in `node.databases`. */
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
  /** Absent for a single server. */
  readonly cluster?: ClusterPlace | undefined;
}

/** Returns when the next poll is due. `jitter` is a constant of this server, 0..1. */
export function nextPollAt(
  { everyMs }: Pick<DatabaseConfig, "everyMs">,
  { failures, lookedAt }: Pick<DatabaseNote, "failures" | "lookedAt">,
  jitter: number,
): number {
  if (lookedAt === 0) return 0;
  const usual = everyMs * (1 - SPREAD * jitter);
  return (
    lookedAt + (failures === 0 ? usual : computeBackoff(failures, { min: RETRY_MS, max: usual }))
  );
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
  const measureAges = createAgeMetric();
  const work = createJobRunner(options);
  const sharing =
    options.cluster && createSharing({ ...options.cluster, name, now, run: work.run });

  let configuredDatabases: readonly DatabaseConfig[] = [];
  // The result of the last update check of each database, by id.
  let notes = new Map<string, DatabaseNote>();
  // Lists the database files whose age is reported: those of the maps, and those with updates.
  let listFiles = (): readonly string[] => [];
  // When `tick` last did its work. Minus infinity makes the next tick do it.
  let steppedAt = Number.NEGATIVE_INFINITY;

  /**
   * Runs a job on the configured database with this id. The job may change the notes, so the next
   * tick reads them again.
   */
  const withDatabase = async (
    id: string,
    job: (database: DatabaseConfig) => Promise<DatabaseReply>,
  ): Promise<DatabaseReply> => {
    const database = configuredDatabases.find((candidate) => candidate.id === id);
    if (database === undefined) return { result: "unknown" };

    const reply = await job(database);
    steppedAt = Number.NEGATIVE_INFINITY;
    return reply;
  };

  return {
    configured({ node, state }) {
      configuredDatabases = node.databases ?? [];
      const { maps } = state;
      const updatedFiles = configuredDatabases.flatMap(({ file, isBuiltin }) =>
        isBuiltin ? [] : file,
      );
      listFiles = () => [...new Set([...maps.flatMap(listDatabaseFiles), ...updatedFiles])];
      steppedAt = Number.NEGATIVE_INFINITY;
    },
    tick() {
      if (now() < steppedAt + STEP_MS) return;

      steppedAt = now();
      notes = new Map(configuredDatabases.map(({ id, file }) => [id, readNote(file)]));
      sharing?.step(configuredDatabases);

      if (work.isBusy()) return;
      const due = configuredDatabases.find((database) =>
        isPollDue(options, sharing, database, notes.get(database.id)!),
      );
      if (due !== undefined)
        void withDatabase(due.id, (database) =>
          work.update(database, { ...POLL, accepted: sharing?.digestOf(database) }),
        );
    },
    onStore(changes) {
      // Null means that any row may have changed.
      if (changes?.some(({ scope }) => scope === DATABASE_SCOPE) ?? true)
        steppedAt = Number.NEGATIVE_INFINITY;
    },
    list: () => configuredDatabases.map(readDatabaseStatus),
    put: (offer) => withDatabase(offer.id, (database) => work.put(database, offer)),
    change: ({ id, action, ...options }) =>
      withDatabase(id, (database) =>
        action === "update" ? work.update(database, options) : work.rollback(database),
      ),
    warnings: () => [
      ...[...notes].flatMap(([id, note]) => listUpdateWarnings(id, note)),
      ...(sharing?.warnings() ?? []),
    ],
    symptoms() {
      return symptomsFromWarnings("databases", [
        ...this.warnings(),
        ...listAgeWarnings(measureAges(listFiles(), now())),
      ]);
    },
    metrics: () => [measureAges(listFiles(), now()), ...buildUpdateMetrics(notes)],
    close() {
      sharing?.close();
      return work.close();
    },
  };
}

/**
 * A database without a URL is never polled. In a cluster, `sharing` may forbid a poll or demand one
 * now. Otherwise the schedule decides.
 */
function isPollDue(
  { name, now }: DatabasesOptions,
  sharing: Sharing | undefined,
  database: DatabaseConfig,
  note: DatabaseNote,
): boolean {
  const polls = database.url === "" ? "never" : (sharing?.polls(database) ?? "usual");
  if (polls !== "usual") return polls === "now";
  return now() >= nextPollAt(database, note, hashToFraction(`${name} ${database.id}`));
}

/** Runs the threads, and reports their outcomes in the log and as transitions. */
function createJobRunner({ configFile: config, entry, log, transitions, now }: DatabasesOptions) {
  const threads = new Set<DatabaseThread>();
  let isBusy = false;

  const reportOutcome = (id: string, { result, detail }: DatabaseOutcome): void => {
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
    // An examination and a dry run change nothing, so they are not reported.
    if (order.kind !== "examine" && !("dryRun" in order && order.dryRun))
      reportOutcome(database.id, outcome);
    return outcome;
  };

  /** Runs a job unless another one is running, since a comparison needs much memory (D1). */
  const runExclusively = async (job: () => Promise<DatabaseOutcome>): Promise<DatabaseReply> => {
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
    ) => runExclusively(() => run(database, { kind: "update", ...options })),
    rollback: (database: DatabaseConfig) => run(database, { kind: "rollback" }),
    put: (database: DatabaseConfig, { content, sha256, force, dryRun }: DatabaseOffer) =>
      runExclusively(async () => {
        const file = prepareUploadPath(database.file);
        try {
          const failure = await receiveFile(content, file, sha256);
          if (failure !== null) return { result: "failed", detail: failure, report: null };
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

/** Hashes a text to a fraction, 0..1. */
function hashToFraction(text: string): number {
  const octets = new TextEncoder().encode(text);
  return mixHash(hashLabel(NAME_HASH_ROOT, octets, 0, octets.length)) / 2 ** 32;
}

function listDatabaseFiles(map: GeoMap): readonly string[] {
  const cityFile = map.isBuiltin ? chooseBuiltinDatabase(map) : map.cityFile;
  return [cityFile, map.countryFile, map.asnFile].filter((file) => file !== "");
}

function listUpdateWarnings(id: string, { error, state, detail }: DatabaseNote): readonly string[] {
  if (error !== "") return [`database ${id} could not be updated: ${error}`];
  return state === "refused" ? [`a new version of database ${id} was refused: ${detail}`] : [];
}

/**
 * Ages in days above which a database is reported: any file, and the one that comes with Azimuth.
 */
const [OLD_DAYS, OLD_PACKAGED_DAYS] = [45, 365];

/**
 * Warns of outdated databases, given the metric of their ages. That of `country: default` is
 * exempt, since it is not renewed.
 */
function listAgeWarnings({ samples }: Family): readonly string[] {
  return samples.flatMap(({ labels: { file = "" }, value }) => {
    const days = Math.floor(value / 86_400);
    if (file === findPackagedDatabase()) {
      const remedy = "upgrade Azimuth, or add `builtin: {}` to node.databases";
      return days > OLD_PACKAGED_DAYS ? `the built-in database is ${days} days old: ${remedy}` : [];
    }
    return days > OLD_DAYS && file !== defaultCountryFile() ? `${file} is ${days} days old` : [];
  });
}

function buildUpdateMetrics(notes: ReadonlyMap<string, DatabaseNote>): readonly Family[] {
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

/**
 * Returns a function that builds the metric of each database file's age. A file is opened again
 * only when it has changed.
 */
function createAgeMetric(): (files: readonly string[], now: number) => Family {
  const known = new Map<string, { readonly stamp: string; readonly builtAt: number | null }>();
  return (files, now) =>
    family(
      "azimuth_database_age_seconds",
      files.flatMap((file) => {
        const stamp = databaseStamp(file);
        const before = known.get(file);
        const entry =
          before?.stamp === stamp ? before : { stamp, builtAt: readDatabaseBuildTime(file) };
        known.set(file, entry);
        if (entry.builtAt === null) return [];
        return [{ labels: { file }, value: Math.max(0, Math.round((now - entry.builtAt) / 1000)) }];
      }),
    );
}
