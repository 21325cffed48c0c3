// SPDX-License-Identifier: Apache-2.0
/**
 * The continuous exchange between a server and etcd: changes of the state by a watch, and which
 * servers there are by keys with a lease.
 *
 *   PREFIX/shared/servers/NAME    a server has been here; stays
 *   PREFIX/shared/alive/NAME      its status (ServerStatus), as long as it renews its lease
 *   PREFIX/shared/load/NAME       its last note on load (../load/notes.ts), under the same lease
 *   PREFIX/shared/survey/NAME     its last question or reply of a survey (../survey/etcd.ts), likewise
 *
 * Invariants
 *   T1  A session that fails in any part begins again as a whole: it reads all keys and watches from
 *       there. So nothing is missed after a restart, a freeze or a compaction of etcd.
 *   T2  Silence is no proof that nothing has changed: each renewal of the lease also compares the state
 *       with what the watch has reported.
 *   T3  An unchanged status is not written again: each write stays in the history of etcd until it is
 *       compacted.
 *   T4  A server that cannot write its status gives up its lease. Otherwise the others would go on
 *       counting its old probe results.
 */
import { setTimeout as pause } from "node:timers/promises";
import { decode, encode } from "@msgpack/msgpack";
import type { LoadNote } from "../load/notes.ts";
import type { ServerStatus } from "../thread/status.ts";
import type { EtcdClient, EtcdEvent, EtcdKey } from "./client.ts";
import { type EtcdState, stateKey } from "./state.ts";

/** A server that is silent for so long is not there. Seconds. */
const LEASE_S = 10;
/** Milliseconds. */
const BEAT_MS = 3000;
const RETRY_MS = 1000;
/** How often latencies are written that have changed, if nothing else has. Milliseconds. */
const LATENCIES_MS = 60_000;
/** The same while a revision is rolled out, whose guards need new figures. */
const STAGE_MS = 10_000;
/** Notes that may be on their way to a slow etcd. */
const PUTS_MAX = 4;

export interface EtcdSession {
  /** Why nothing can be changed; "" if all is well. */
  trouble(): string;
  /** Names of all servers that have ever been here. */
  readonly servers: ReadonlySet<string>;
  /** Of the others that are there. */
  readonly statuses: ReadonlyMap<string, ServerStatus>;
  /** Since when each other one is there, or is not. Milliseconds of UNIX time. */
  readonly since: ReadonlyMap<string, number>;
  /** Writes the status of this server if it has changed. */
  publish(): void;
  /** A note that cannot be written is dropped: the next one comes in seconds. */
  sendNote(note: LoadNote): void;
  sendSurvey(octets: Uint8Array): Promise<void>;
  /** Begins again, and has this trouble until that succeeds. */
  fail(error: Error): void;
  close(): Promise<void>;
}

export interface EtcdSessionOptions {
  readonly name: string;
  readonly client: EtcdClient;
  readonly prefix: string;
  readonly state: EtcdState;
  readonly status: () => ServerStatus;
  readonly onNote: (from: string, note: unknown) => void;
  readonly onSurvey: (from: string, octets: Uint8Array) => void;
  /** It was lost, with the reason, or is there again (""). */
  readonly onTrouble: (text: string) => void;
}

export function openEtcdSession(options: EtcdSessionOptions): EtcdSession {
  const { name, client, prefix, onTrouble } = options;
  const shared = `${prefix}/shared/`;
  const board = createBoard(name, shared);
  let failed = new AbortController();
  const fail = (error: Error): void => failed.abort(error);
  const publisher = createPublisher(options, `${shared}alive/${name}`, fail);
  const stopped = new AbortController();
  const { signal } = stopped;
  let trouble = "waiting for the first reply from etcd";
  let lastGoodAt = performance.now();
  const report = (text: string): void => {
    if (text !== trouble) onTrouble(text);
    trouble = text;
  };
  const onGood = (): void => {
    lastGoodAt = performance.now();
    report("");
  };
  const run = async (): Promise<void> => {
    while (!signal.aborted) {
      failed = new AbortController();
      try {
        await runSession(options, { board, publisher, signal, failed, onGood });
      } catch (error) {
        if (signal.aborted) break;
        publisher.end();
        report(((failed.signal.reason ?? error) as Error).message);
      }
      // The earlier statuses of the others are outdated.
      if (performance.now() - lastGoodAt > LEASE_S * 1000) board.clear();
      await pause(RETRY_MS, null, { signal }).catch(() => {});
    }
  };
  const running = run();
  return {
    ...board,
    trouble: () => trouble,
    publish: publisher.poll,
    sendNote: (note) => publisher.put(`${shared}load/${name}`, encode(note)),
    sendSurvey: (octets) => publisher.putNow(`${shared}survey/${name}`, octets),
    fail,
    async close() {
      stopped.abort();
      await running;
      await publisher.leave();
      client.close();
    },
  };
}

interface SessionParts {
  readonly board: ReturnType<typeof createBoard>;
  readonly publisher: ReturnType<typeof createPublisher>;
  readonly signal: AbortSignal;
  /** Ends this session with a reason. */
  readonly failed: AbortController;
  readonly onGood: () => void;
}

/** Rejects when anything fails (T1). */
async function runSession(
  { name, client, prefix, state, onNote, onSurvey }: EtcdSessionOptions,
  { board, publisher, signal: stopped, failed, onGood }: SessionParts,
): Promise<never> {
  const shared = `${prefix}/shared/`;
  // Before any write of its own: an etcd that is full can still be read.
  await state.take((await client.get(stateKey(prefix))).keys[0]);
  const lease = await client.grant(LEASE_S);
  const own = `${shared}servers/${name}`;
  await client.change({ compare: { key: own, modified: 0 }, puts: [{ key: own, value: NOTHING }] });
  await publisher.begin(lease);
  const { keys, revision } = await client.list(shared);
  board.replace(keys);
  const found = keys.find(({ key }) => key === stateKey(prefix));
  await state.take(found);
  await state.repair();
  onGood();
  const ended = new AbortController();
  const signal = AbortSignal.any([stopped, failed.signal, ended.signal]);
  const seen = { modified: found?.modified ?? 0 };
  const onEvents = (events: readonly EtcdEvent[]): void => {
    for (const { isRemoved, ...key } of events) {
      const [kind, of = ""] = key.key.slice(shared.length).split("/");
      if (kind === "load" && !isRemoved && of !== name) onNote(of, decode(key.value));
      else if (kind === "survey" && !isRemoved && of !== name) onSurvey(of, key.value);
      else if (key.key !== stateKey(prefix)) board.take(key, isRemoved);
      else {
        seen.modified = key.modified;
        state.take(isRemoved ? undefined : key).catch((error) => failed.abort(error));
      }
    }
  };
  const watching = client.watch(shared, revision + 1, onEvents, signal);
  const beating = beat(client, lease, stateKey(prefix), seen, signal, onGood);
  try {
    return await Promise.race([watching, beating]);
  } finally {
    ended.abort();
    await Promise.allSettled([watching, beating]);
  }
}

const NOTHING = new Uint8Array(0);

/** Renews the lease; rejects when it has ended, or when the watch has missed something (T2). */
async function beat(
  client: EtcdClient,
  lease: string,
  key: string,
  seen: { readonly modified: number },
  signal: AbortSignal,
  onGood: () => void,
): Promise<never> {
  let isLate = false;
  for (; ; onGood()) {
    await pause(BEAT_MS, null, { signal });
    if (!(await client.keepAlive(lease))) throw new Error("etcd was unreachable for too long");
    const [found] = (await client.list(key, true)).keys;
    const isBehind = (found?.modified ?? 0) !== seen.modified;
    if (isBehind && isLate) throw new Error("etcd does not report changes");
    isLate = isBehind;
  }
}

/** Which servers there are. */
function createBoard(name: string, shared: string) {
  const servers = new Set<string>([name]);
  const statuses = new Map<string, ServerStatus>();
  const since = new Map<string, number>();
  const see = (of: string, status: ServerStatus | null): void => {
    if (of === name) return;
    if (statuses.has(of) !== (status !== null) || !since.has(of)) since.set(of, Date.now());
    if (status === null) statuses.delete(of);
    else statuses.set(of, status);
  };
  const take = ({ key, value }: EtcdKey, isRemoved: boolean): void => {
    const [kind, of = ""] = key.slice(shared.length).split("/");
    if (kind === "servers") servers.add(of);
    if (kind === "alive") see(of, isRemoved ? null : (decode(value) as ServerStatus));
  };
  const clear = (): void => {
    for (const of of [...statuses.keys()]) see(of, null);
  };
  return {
    servers,
    statuses,
    since,
    take,
    clear,
    replace(keys: readonly EtcdKey[]): void {
      const alive = new Set(keys.map(({ key }) => key));
      for (const of of [...statuses.keys()]) if (!alive.has(`${shared}alive/${of}`)) see(of, null);
      for (const key of keys) take(key, false);
    },
  };
}

/** Writes the status of this server, under a lease that the caller renews. */
function createPublisher(
  { client, status }: EtcdSessionOptions,
  key: string,
  fail: (error: Error) => void,
) {
  let lease = "";
  let last = "";
  let lastFigures = "";
  let figuresAt = 0;
  let isWriting = false;
  let puts = 0;
  const write = async (): Promise<void> => {
    const { vantage, stage = null, ...rest } = status();
    const { latencies = null, atMs: _, ...beliefs } = vantage ?? { atMs: 0 };
    const { figures = null, heldMs = 0, ...ofStage } = stage ?? {};
    const text = JSON.stringify([lease, rest, beliefs, ofStage]);
    const other = JSON.stringify([latencies, figures, heldMs]);
    const everyMs = stage === null ? LATENCIES_MS : STAGE_MS;
    const isDue = other !== lastFigures && performance.now() - figuresAt > everyMs;
    // T3.
    if (text === last && !isDue) return;
    await client.change({ puts: [{ key, value: encode({ ...rest, vantage, stage }), lease }] });
    last = text;
    lastFigures = other;
    figuresAt = performance.now();
  };
  return {
    async begin(by: string): Promise<void> {
      lease = by;
      await write();
    },
    end(): void {
      lease = "";
    },
    poll(): void {
      if (lease === "" || isWriting) return;
      isWriting = true;
      const used = lease;
      write()
        // T4.
        .catch((error) => used === lease && fail(error))
        .finally(() => {
          isWriting = false;
        });
    },
    put(other: string, value: Uint8Array): void {
      if (lease === "" || puts >= PUTS_MAX) return;
      puts += 1;
      client
        .change({ puts: [{ key: other, value, lease }] })
        .catch(() => {})
        .finally(() => {
          puts -= 1;
        });
    },
    async putNow(other: string, value: Uint8Array): Promise<void> {
      if (lease === "") throw new Error("etcd cannot be reached");
      await client.change({ puts: [{ key: other, value, lease }] });
    },
    /** The others need not wait for the end of the lease. */
    async leave(): Promise<void> {
      if (lease !== "") await client.revoke(lease).catch(() => {});
    },
  };
}
