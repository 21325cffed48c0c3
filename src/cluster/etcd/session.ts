// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps this server connected to etcd. A session watches the shared keys to learn of changes to the
 * cluster state, and keeps the status of this server in etcd under a lease, so that each server
 * knows which others are alive.
 *
 *   PREFIX/shared/servers/NAME    marks a server that has ever connected; it is never deleted. It is
 *                                 empty, or has the protocol of a server that awaits its upgrade
 *   PREFIX/shared/alive/NAME      its status (ServerStatus), as long as it renews its lease
 *   PREFIX/shared/load/NAME       its last load note (../load/notes.ts), under the same lease
 *   PREFIX/shared/survey/NAME     its last question or reply of a survey (../survey/etcd.ts), likewise
 *
 * Invariants
 *   T1  If any part of a session fails, the whole session restarts: it reads all keys and watches
 *       from that revision. So no change is missed after a restart, a freeze or a compaction of
 *       etcd.
 *   T2  A silent watch does not prove that nothing has changed. Each renewal of the lease also
 *       checks that the watch has reported the latest state.
 *   T3  An unchanged status is not written again: each write stays in the history of etcd until it is
 *       compacted.
 *   T4  A server that cannot write its status gives up its lease. Otherwise the others would go on
 *       counting its old probe results.
 */
import { setTimeout as pause } from "node:timers/promises";
import { decode, encode } from "@msgpack/msgpack";
import type { LoadNote } from "../load/notes.ts";
import type { OtherVersion } from "../protocol.ts";
import type { ServerStatus } from "../thread/status.ts";
import type { EtcdClient, EtcdEvent, EtcdKey } from "./client.ts";
import type { EtcdState } from "./state.ts";
import { stateKey } from "./state-copy.ts";

/** A server that has not renewed its lease for this long counts as down. */
const LEASE_S = 10;
const RENEW_MS = 3000;
const RETRY_MS = 1000;
/**
 * How often the status is written if only its figures (latencies and those of a rollout) have
 * changed.
 */
const LATENCIES_MS = 60_000;
/** The same interval during a rollout, whose guards need fresh figures. */
const STAGE_MS = 10_000;
/** The most load notes in flight, in case etcd is slow. */
const PUTS_MAX = 4;

export interface EtcdSession {
  /** Why no change can be made at the moment; "" if the session works. */
  trouble(): string;
  /** Names of all servers that have ever connected. */
  readonly servers: ReadonlySet<string>;
  /** Those of them that have not connected with this protocol. */
  listOtherVersions(): readonly OtherVersion[];
  /** Status of each other live server, by name. */
  readonly statuses: ReadonlyMap<string, ServerStatus>;
  /** When each other server last came up or went down. UNIX time in milliseconds. */
  readonly since: ReadonlyMap<string, number>;
  /** Writes the status of this server if it has changed. */
  publish(): void;
  /**
   * Publishes a load note. One that cannot be written is dropped, because the next follows within
   * seconds.
   */
  sendNote(note: LoadNote): void;
  /** Publishes a question or reply of a survey. Rejects if it cannot be written. */
  sendSurvey(octets: Uint8Array): Promise<void>;
  /** Restarts the session. `trouble` returns this error until the restart succeeds. */
  fail(error: Error): void;
  close(): Promise<void>;
}

export interface EtcdSessionOptions {
  readonly name: string;
  readonly client: EtcdClient;
  readonly prefix: string;
  readonly state: EtcdState;
  readonly status: () => ServerStatus;
  /** Called with each load note of another server. */
  readonly onNote: (from: string, note: unknown) => void;
  /** Called with each question or reply of a survey that another server writes. */
  readonly onSurvey: (from: string, octets: Uint8Array) => void;
  /** Called with the reason when the session fails, and with "" when it works again. */
  readonly onTrouble: (text: string) => void;
}

export function openEtcdSession(options: EtcdSessionOptions): EtcdSession {
  const { name, client, prefix, onTrouble } = options;
  const shared = `${prefix}/shared/`;
  const board = createBoard(name, shared);
  // Ends the current session, after which a new one starts. `stopped`, below, ends all sessions for
  // good.
  let failed = new AbortController();
  const fail = (error: Error): void => failed.abort(error);
  const publisher = createPublisher(options, `${shared}alive/${name}`, fail);

  const stopped = new AbortController();
  const { signal } = stopped;
  let trouble = "waiting for the first reply from etcd";
  let lastGoodAt = performance.now();

  const setTrouble = (text: string): void => {
    if (text !== trouble) onTrouble(text);
    trouble = text;
  };

  const onGood = (): void => {
    lastGoodAt = performance.now();
    setTrouble("");
  };

  const run = async (): Promise<void> => {
    while (!signal.aborted) {
      failed = new AbortController();
      try {
        await runSession(options, { board, publisher, signal, failed, onGood });
      } catch (error) {
        if (signal.aborted) break;
        publisher.end();
        // A reason given to `fail` explains more than the abort error that it causes.
        setTrouble(((failed.signal.reason ?? error) as Error).message);
      }

      // The leases of the other servers may have expired by now, so their statuses are outdated.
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
  /** Aborted when this server stops. */
  readonly signal: AbortSignal;
  /** Ends this session with a reason. */
  readonly failed: AbortController;
  /** Called after each successful exchange with etcd. */
  readonly onGood: () => void;
}

/** Runs one session, and rejects as soon as any part of it fails (T1). */
async function runSession(
  { name, client, prefix, state, onNote, onSurvey }: EtcdSessionOptions,
  { board, publisher, signal: stopped, failed, onGood }: SessionParts,
): Promise<never> {
  const shared = `${prefix}/shared/`;
  // Read the state before writing anything, because an etcd that is full can still be read.
  await state.take((await client.get(stateKey(prefix))).keys[0]);

  const lease = await client.grant(LEASE_S);
  const serverKey = `${shared}servers/${name}`;
  const [registered] = (await client.get(serverKey)).keys;
  if (registered?.value.length !== 0)
    await client.change({ puts: [{ key: serverKey, value: NOTHING }] });
  await publisher.begin(lease);

  const { keys, revision } = await client.list(shared);
  board.replace(keys);
  const stateEntry = keys.find(({ key }) => key === stateKey(prefix));
  await state.take(stateEntry);
  await state.repair();
  onGood();

  const ended = new AbortController();
  const signal = AbortSignal.any([stopped, failed.signal, ended.signal]);
  // The etcd revision of the state key that the watch reported last. Each renewal compares it with
  // etcd (T2).
  const watched = { modified: stateEntry?.modified ?? 0 };
  const onEvents = (events: readonly EtcdEvent[]): void => {
    for (const { isRemoved, ...key } of events) {
      const [kind, server = ""] = key.key.slice(shared.length).split("/");
      if (kind === "load" && !isRemoved && server !== name) onNote(server, decode(key.value));
      else if (kind === "survey" && !isRemoved && server !== name) onSurvey(server, key.value);
      else if (key.key !== stateKey(prefix)) board.take(key, isRemoved);
      else {
        watched.modified = key.modified;
        state.take(isRemoved ? undefined : key).catch((error) => failed.abort(error));
      }
    }
  };

  const watching = client.watch(shared, revision + 1, onEvents, signal);
  const renewing = keepRenewingLease(client, lease, stateKey(prefix), watched, signal, onGood);
  try {
    return await Promise.race([watching, renewing]);
  } finally {
    ended.abort();
    await Promise.allSettled([watching, renewing]);
  }
}

const NOTHING = new Uint8Array(0);

/**
 * Renews the lease for ever. Rejects when the lease has expired, or when the watch lags behind the
 * state key at two renewals in a row (T2).
 */
async function keepRenewingLease(
  client: EtcdClient,
  lease: string,
  key: string,
  watched: { readonly modified: number },
  signal: AbortSignal,
  onGood: () => void,
): Promise<never> {
  let wasBehind = false;
  for (; ; onGood()) {
    await pause(RENEW_MS, null, { signal });
    if (!(await client.keepAlive(lease))) throw new Error("etcd was unreachable for too long");

    // `true` leaves out the value: only its revision is needed.
    const [stateEntry] = (await client.list(key, true)).keys;
    const isBehind = (stateEntry?.modified ?? 0) !== watched.modified;
    if (isBehind && wasBehind) throw new Error("etcd does not report changes");
    wasBehind = isBehind;
  }
}

/** Tracks the known servers and the statuses of the live ones, from the keys in etcd. */
function createBoard(name: string, shared: string) {
  const servers = new Set<string>([name]);
  const protocols = new Map<string, number>();
  const statuses = new Map<string, ServerStatus>();
  const since = new Map<string, number>();

  // Records the status of another server; null means that it is down.
  const setStatus = (server: string, status: ServerStatus | null): void => {
    if (server === name) return;
    if (statuses.has(server) !== (status !== null) || !since.has(server))
      since.set(server, Date.now());
    if (status === null) statuses.delete(server);
    else statuses.set(server, status);
  };

  const applyKey = ({ key, value }: EtcdKey, isRemoved: boolean): void => {
    const [kind, server = ""] = key.slice(shared.length).split("/");
    if (kind === "servers") {
      servers.add(server);
      if (value.length === 0) protocols.delete(server);
      else protocols.set(server, decode(value) as number);
    }
    if (kind === "alive") setStatus(server, isRemoved ? null : (decode(value) as ServerStatus));
  };

  const clear = (): void => {
    for (const server of [...statuses.keys()]) setStatus(server, null);
  };

  return {
    servers,
    statuses,
    since,
    listOtherVersions: () => Array.from(protocols, ([name, protocol]) => ({ name, protocol })),
    take: applyKey,
    clear,
    /** Adopts a complete listing of the keys. A server whose status is not in it is down. */
    replace(keys: readonly EtcdKey[]): void {
      const presentKeys = new Set(keys.map(({ key }) => key));
      for (const server of [...statuses.keys()])
        if (!presentKeys.has(`${shared}alive/${server}`)) setStatus(server, null);
      for (const key of keys) applyKey(key, false);
    },
  };
}

/** Writes the status of this server, under a lease that the caller renews. */
function createPublisher(
  { client, status }: EtcdSessionOptions,
  key: string,
  fail: (error: Error) => void,
) {
  // The id of the lease; "" between sessions, when nothing is written.
  let lease = "";
  let lastStateText = "";
  let lastFiguresText = "";
  let writtenAt = 0;
  let isWriting = false;
  let notesInFlight = 0;

  const write = async (): Promise<void> => {
    // A change of state is written at once. Figures change all the time, so they are only written
    // at intervals.
    const { vantage, stage = null, ...rest } = status();
    // `vantage` holds the probe results, and `stage` the progress of a rollout. Each is split into
    // state and figures. `atMs` is not compared at all.
    const { latencies = null, atMs: _, ...beliefs } = vantage ?? { atMs: 0 };
    const { figures = null, heldMs = 0, ...stageState } = stage ?? {};
    const stateText = JSON.stringify([lease, rest, beliefs, stageState]);
    const figuresText = JSON.stringify([latencies, figures, heldMs]);
    const everyMs = stage === null ? LATENCIES_MS : STAGE_MS;
    const areFiguresDue =
      figuresText !== lastFiguresText && performance.now() - writtenAt > everyMs;
    if (stateText === lastStateText && !areFiguresDue) return;

    await client.change({ puts: [{ key, value: encode({ ...rest, vantage, stage }), lease }] });
    lastStateText = stateText;
    lastFiguresText = figuresText;
    writtenAt = performance.now();
  };

  return {
    async begin(newLease: string): Promise<void> {
      lease = newLease;
      await write();
    },
    end(): void {
      lease = "";
    },
    /**
     * Writes the status if it has changed. A failure ends the session, unless a new one has begun
     * meanwhile.
     */
    poll(): void {
      if (lease === "" || isWriting) return;

      isWriting = true;
      const usedLease = lease;
      write()
        // A server that cannot write its status gives up its lease (T4).
        .catch((error) => usedLease === lease && fail(error))
        .finally(() => {
          isWriting = false;
        });
    },
    /** Writes a load note without waiting. It is dropped if it cannot be written. */
    put(noteKey: string, value: Uint8Array): void {
      if (lease === "" || notesInFlight >= PUTS_MAX) return;

      notesInFlight += 1;
      client
        .change({ puts: [{ key: noteKey, value, lease }] })
        .catch(() => {})
        .finally(() => {
          notesInFlight -= 1;
        });
    },
    async putNow(otherKey: string, value: Uint8Array): Promise<void> {
      if (lease === "") throw new Error("etcd cannot be reached");
      await client.change({ puts: [{ key: otherKey, value, lease }] });
    },
    /** Revokes the lease, so that the other servers need not wait for it to expire. */
    async leave(): Promise<void> {
      if (lease !== "") await client.revoke(lease).catch(() => {});
    },
  };
}
