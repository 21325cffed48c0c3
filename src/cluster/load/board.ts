// SPDX-License-Identifier: Apache-2.0
/**
 * Exchanges notes on load between the servers of a cluster, and decides which of them estimates the
 * demand for all. That is not the leader: etcd has none, a leader may be of an earlier version, and an
 * election is no reason to change. Notes are not part of the log, because they are outdated in seconds.
 *
 * Invariants
 *   E1  The server that estimates goes on as long as its estimates arrive. So one that starts takes over
 *       the present estimate before it can become that server.
 *   E2  When they end, the others take over in the order of their names, in the next term. A server
 *       without a leader, or without etcd, does not: its view is the poorer one when it returns.
 *   E3  Of two that estimate, the later term wins, and then the first name.
 */
import type { LoadNews, LoadUpdate } from "../../runtime/threads/messages.ts";
import {
  createCollector,
  type LoadNote,
  NOTE_LEASE_MS,
  readNote,
  sumAnswers,
  writeNote,
} from "./notes.ts";

/** E2: from one server's turn to that of the next. Milliseconds. */
const TURN_MS = 2500;

export interface LoadBoard {
  /** Of the control thread of this server. */
  change(update: LoadUpdate): void;
  /** Of another server of the cluster. */
  take(from: string, note: unknown): void;
  /** Of a follower; null: it is gone. */
  followed(from: string, note: unknown): void;
  /** To be called every second, or more often. */
  poll(): void;
}

export interface LoadBoardOptions {
  readonly name: string;
  readonly now: () => number;
  readonly isConnected: () => boolean;
  /** Other servers that can be reached. */
  readonly others: () => Iterable<string>;
  readonly sendAll: (note: LoadNote) => void;
  /** For the followers of this server. */
  readonly publish: (estimate: Uint8Array) => void;
  readonly notify: (news: LoadNews) => void;
}

export function createLoadBoard(options: LoadBoardOptions): LoadBoard {
  const { name, now, notify } = options;
  const own = createCollector(now);
  const followers = createCollector(now);
  const servers = createCollector(now);
  const role = createRole(options);
  let isCounted = false;
  const send = (estimate?: LoadNote["estimate"]): void => {
    const behind = followers.takePushed();
    if (behind.length > 0) notify({ kind: "load-news", pushed: behind });
    const passed = followers.takeReports();
    if (passed.length > 0) notify({ kind: "load-news", reports: passed });
    // Failures are added up in the store, so one server counts them.
    const reports = [...own.takeReports(), ...passed].map(({ failed: _, ...rest }) => rest);
    const counted = isCounted ? sumAnswers([...own.counted(), ...followers.counted()]) : null;
    const note = writeNote(counted, [...own.takePushed(), ...behind], estimate, reports);
    isCounted = false;
    if (note !== null) options.sendAll(note);
  };
  let present: readonly string[] = [];
  return {
    change(update) {
      own.take(name, update);
      isCounted ||= update.counted !== undefined;
      const octets = update.estimate;
      if (octets === undefined || !role.isOwn()) return;
      send({ term: role.term(), octets });
      options.publish(octets);
    },
    take(from, sent) {
      const { counted, pushed = [], reports, estimate } = readNote(sent);
      if (counted !== undefined) servers.take(from, { counted });
      if (pushed.length > 0) notify({ kind: "load-news", pushed });
      if (reports !== undefined) notify({ kind: "load-news", reports });
      if (estimate === undefined || !role.accepts(from, estimate.term)) return;
      notify({ kind: "load-news", estimate: estimate.octets });
      options.publish(estimate.octets);
    },
    followed(from, sent) {
      if (sent === null) return followers.take(from, null);

      // Only the name of the connection is proven, so it replaces any in the note.
      const note = readNote(sent);
      const pushed = (note.pushed ?? []).map((load) => ({ ...load, follower: from }));
      followers.take(from, { ...note, pushed });
    },
    poll() {
      send();
      // With anycast the queries of a lost server come to the others, and would count twice.
      const others = [...options.others()];
      for (const one of present) if (!others.includes(one)) servers.take(one, null);
      present = others;
      // Without load reports a server counts nothing, and needs no news.
      if (own.counted().length === 0) return role.wait();
      role.poll(others);
      const gathered = sumAnswers([...followers.counted(), ...servers.counted()]);
      notify({ kind: "load-news", gathered, isEstimating: role.isOwn() });
    },
  };
}

/** Which server estimates. */
function createRole({ name, now, isConnected }: LoadBoardOptions) {
  let [server, term] = ["", 0];
  let heardAt = now();
  return {
    isOwn: (): boolean => server === name,
    term: (): number => term,
    /** E1: the time counts from when this server could estimate. */
    wait(): void {
      heardAt = now();
      if (server === name) server = "";
    },
    /** E3 */
    accepts(from: string, its: number): boolean {
      const isSilent = server !== name && now() > heardAt + NOTE_LEASE_MS;
      const wins = its > term || (its === term && from <= server) || from === server;
      if (!wins && !isSilent && server !== "") return false;
      [server, term, heardAt] = [from, its, now()];
      return true;
    },
    /** E2 */
    poll(others: readonly string[]): void {
      if (server === name) return;
      const before = others.filter((one) => one < name && one !== server).length;
      const endsAt = heardAt + NOTE_LEASE_MS;
      // Its turn is still to come when it is connected again.
      if (!isConnected() && now() > endsAt - NOTE_LEASE_MS / 2) heardAt = now() - NOTE_LEASE_MS / 2;
      else if (now() > endsAt + before * TURN_MS) [server, term] = [name, term + 1];
    },
  };
}
