// SPDX-License-Identifier: Apache-2.0
/**
 * The real way of a change of records in one thread: commit, store, loop and table. Several servers share
 * one store, as the members of a cluster have equal ones, and each has a zone file of its own.
 */
import type { TestContext } from "node:test";
import { rrsetToLines } from "../../../src/dns/zone/master.ts";
import { indexZone, iterateRRsets } from "../../../src/dns/zone/owner-index.ts";
import type { RRset } from "../../../src/dns/zone/records.ts";
import { createCommits } from "../../../src/features/zones/changes/commit.ts";
import { flushZone } from "../../../src/features/zones/changes/flush.ts";
import type { ChangeRequest } from "../../../src/features/zones/changes/request.ts";
import { createControlStore } from "../../../src/reconciler/desired/store.ts";
import { buildTransferWanted } from "../../../src/reconciler/desired/wanted-transfers.ts";
import { createLoop, type Loop } from "../../../src/reconciler/jobs/loop.ts";
import { waitUntil } from "../../../src/reconciler/service-host/settled.ts";
import { createMemory } from "../../../src/runtime/dataplane/memory.ts";
import { createPublisher } from "../../../src/runtime/dataplane/publisher.ts";
import { createLog } from "../../../src/runtime/telemetry/log.ts";
import { createTransitionRing } from "../../../src/runtime/telemetry/transitions.ts";
import type { TransferContext } from "../../../src/runtime/threads/transfer/context.ts";
import { createStoreLog } from "../../../src/runtime/threads/transfer/store-log.ts";
import { currentRoot } from "../../../src/serving/table/publish.ts";
import { readZoneRRsets, servedZone, zoneSoa } from "../../../src/serving/table/zone-records.ts";
import { rrsetText } from "../../../src/state/merge/records/zone-file.ts";
import { openStoreReader } from "../../../src/state/store/reader.ts";
import type { Result, Row, Transaction, Write } from "../../../src/state/store/transaction.ts";
import { openStoreWriter } from "../../../src/state/store/writer.ts";
import { readRRsetRows, zoneScope } from "../../../src/state/store/zone-rows.ts";
import { NOTHING_DESIRED } from "../../../src/steering/planning/state.ts";
import type { Zone } from "../../../src/steering/resource/types.ts";
import { createFolder } from "../control.ts";
import { name, zoneValue } from "../table/tables.ts";
import { NO_TRANSFER } from "./no-transfer.ts";
import { recordOf } from "./transfers.ts";

export const APEX = "example.org.";

/** The records without which there is no zone. */
export const apexText = (serial: number): string =>
  `$TTL 300\n@ SOA ns.example.net. host ${serial} 7200 3600 1209600 300\n@ NS ns.example.net.\n`;

/** RRsets from the lines of a zone file. */
export function setsOf(...lines: readonly string[]): RRset[] {
  const zone = zoneValue(APEX, `$TTL 300\n${lines.join("\n")}\n`);
  return [...iterateRRsets(zone, indexZone(zone))];
}

export type RecordServer = ReturnType<typeof createServer>;
export type SharedStore = ReturnType<typeof createSharedStore>;

export function createSharedStore(t: TestContext) {
  const { folder } = createFolder(t);
  const [writer, reader] = [openStoreWriter(folder, false), openStoreReader(folder)];
  t.after(() => [writer, reader].map((one) => one.close()));
  const listeners: (() => void)[] = [];
  const loops: Loop[] = [];
  const announce = (rows: readonly Row[]) => {
    for (const loop of loops) loop.editAhead(rows);
  };
  const shared = {
    loops,
    folder,
    reader,
    writer,
    listeners,
    /** In force in the cluster. */
    revision: 1,
    /** Why nothing can be written. */
    failure: "",
    results: [] as Result[],
    apply(transactions: readonly Transaction[]): Result[] {
      if (shared.failure !== "") throw new Error(shared.failure);
      const results = transactions.map((one): Result => {
        const isOld = one.revision !== undefined && one.revision !== shared.revision;
        return isOld ? { kind: "conflict" } : writer.apply([one], undefined, announce)[0]!;
      });
      shared.results.push(...results);
      for (const listener of listeners) setImmediate(listener);
      return results;
    },
    write: (writes: readonly Write[]) =>
      shared.apply([{ base: reader.head().version, reads: [], writes }]),
    /** The RRsets that have a row, as "name TYPE". */
    rows: () => [...readRRsetRows(reader, zoneScope(APEX))].map(rrsetText),
  };
  return shared;
}

export interface ServerOptions {
  /** Of its zone file, after SOA and NS. */
  readonly lines?: readonly string[];
  readonly zone?: Partial<Zone>;
  /** Given for a member of a cluster. */
  readonly revision?: number;
  readonly tableMiB?: number;
}

/** Resolves when its zone is compiled. */
export async function startServer(
  t: TestContext,
  shared: SharedStore,
  options: ServerOptions = {},
) {
  const server = createServer(t, shared, options);
  await server.configure(options.zone);
  return server;
}

/**
 * Builds a server on the shared store with its own zone file, and helpers to change its records.
 */
function createServer(t: TestContext, shared: SharedStore, options: ServerOptions) {
  const { write } = createFolder(t);
  const writeFile = (serial: number, ...lines: readonly string[]): string =>
    write("zone", `${apexText(serial)}${lines.join("\n")}\n`);
  const file = writeFile(1, ...(options.lines ?? []));
  const state = {
    revision: options.revision,
    isDeaf: false,
    isJoining: false,
    onConfirm: () => {},
  };
  const { loop, context, logged } = createParts(t, shared, state, options.tableMiB ?? 16);
  const commits = createCommits(context);
  const header = () =>
    servedZone(context.memory.table, currentRoot(context.memory.control), name(APEX));
  const commit = (change: Partial<ChangeRequest>) => {
    const nothing = { serial: null, sets: [], records: [], prerequisites: [], by: {} };
    return commits.commit(APEX, { ...nothing, isStrict: true, ...change });
  };
  const settled = async () => void (await waitUntil(() => loop.serving.awaited() === null));
  return {
    state,
    loop,
    logged,
    file,
    writeFile,
    commit,
    settled,
    put: (...lines: readonly string[]) => commit({ sets: setsOf(...lines) }),
    /** With the records of an UPDATE, whose owners are relative. */
    update(...lines: readonly string[]) {
      const records = lines.map((line) => recordOf(line.replace(" ", `.${APEX} `)));
      return commit({ records, isStrict: false });
    },
    flush: () => flushZone(context, commits, APEX),
    edit(serial: number, ...lines: readonly string[]) {
      writeFile(serial, ...lines);
      loop.feed({ kind: "files-changed", now: performance.now(), zones: [APEX], maps: [] });
      return settled();
    },
    /** Null: the zone is removed. */
    configure(more: Partial<Zone> | null = {}) {
      const zones =
        more === null ? [] : [{ apex: APEX, file, steered: [], transfer: NO_TRANSFER, ...more }];
      loop.feed({
        kind: "configured",
        now: 0,
        state: { ...NOTHING_DESIRED, zones },
        tableInForce: false,
      });
      return settled();
    },
    serial: () => header()?.serial ?? null,
    soaTtl: () => zoneSoa(context.memory.table, header()!).ttl,
    digest: () => Buffer.from(header()!.shardDigests).toString("hex"),
    /** What is served but SOA and NS, with relative owners. */
    served: (): string[] =>
      [...readZoneRRsets(context.memory.table, header()!)]
        .flatMap((one) => rrsetToLines(one).trim().split("\n"))
        .map((line) => line.replace(` IN `, " ").replace(`.${APEX} `, " "))
        .filter((line) => !/ (SOA|NS) /.test(line))
        .sort(),
  };
}

/** Builds the table memory, store, control loop and captured log of one server. */
function createParts(
  t: TestContext,
  shared: SharedStore,
  state: {
    revision: number | undefined;
    isDeaf: boolean;
    isJoining: boolean;
    onConfirm: () => void;
  },
  tableMiB: number,
) {
  const memory = createMemory(tableMiB);
  const logged: Record<string, unknown>[] = [];
  const destination = { write: (line: string) => void logged.push(JSON.parse(line)) };
  const log = createLog({ thread: "test", level: "warn", destination });
  const storeLog = createStoreLog("ns", {
    apply: async (transactions) => shared.apply(transactions),
    confirm: async () => state.onConfirm(),
    served: async () => [],
    close() {},
  });
  const store = createControlStore({
    stateFolder: shared.folder,
    log,
    services: {
      onStore: (changes) => loop.rows.changed(changes),
      storeLags: () => loop.rows.lags(),
    },
    transfer: () => ({ store: () => Promise.reject(new Error("only records are changed")) }),
    joining: { holds: () => state.isJoining, isHolding: () => state.isJoining },
    isServing: () => true,
    onProgress: storeLog.progressed,
  });
  const loop: Loop = createLoop({
    publisher: createPublisher(memory),
    compilerEntry: new URL("../../../workers/compiler.ts", import.meta.url),
    stateFolder: shared.folder,
    store,
    revision: () => state.revision,
    log,
    transitions: createTransitionRing({}),
    now: () => performance.now(),
    onTableChanged: () => {},
    onFiles: () => {},
  });
  const poll = (): void => void (state.isDeaf || store.poll());
  shared.listeners.push(poll);
  shared.loops.push(loop);
  const ticks = setInterval(() => {
    poll();
    loop.feed({ kind: "tick", now: performance.now() });
  }, 20);
  t.after(() => {
    clearInterval(ticks);
    state.isDeaf = true;
    store.close();
    return loop.close();
  });
  const context = {
    memory,
    log,
    store: shared.reader,
    storeLog,
    watch: { read: <T>(visit: (root: number) => T) => visit(currentRoot(memory.control)) },
    basisOf: loop.rows.basisOf,
    wanted: () => buildTransferWanted(loop.core.desired, []),
    zoneOf: () => buildTransferWanted(loop.core.desired, []).zones[0],
    count() {},
  } as unknown as TransferContext;
  return { loop, context, logged };
}
