// SPDX-License-Identifier: Apache-2.0
/**
 * Exchanges load notes (notes.ts) between the servers of a cluster, and elects the estimator: the
 * one server that estimates the demand for all. It is independent of the Raft leader, because etcd
 * has none, and a Raft election is no reason to change it.
 * Notes are not part of the log, because they are outdated in seconds. A note has up to four parts:
 * `counted`, the counts of DNS answers; `pushed`, the loads that agents have sent to the API;
 * `reports`, the latencies that browsers and agents have measured; and the `estimate`.
 *
 * Invariants
 *   E1  The estimator keeps its role as long as its estimates arrive. So a server that starts
 *       adopts the current estimate before it can become the estimator.
 *   E2  When the estimates stop, the others take over in the order of their names, with the next
 *       term. A server that has lost its leader or etcd does not: on its return, its later term
 *       would displace an estimator that has better data.
 *   E3  If two servers estimate, the later term wins, and then the first name.
 */
import type { LoadNews, LoadUpdate } from "../../runtime/threads/cluster-messages.ts";
import {
  createCollector,
  type LoadNote,
  NOTE_LEASE_MS,
  readNote,
  sumAnswers,
  writeNote,
} from "./notes.ts";

/** The delay between the turns of two servers to take over (E2). */
const TURN_MS = 2500;

export interface LoadBoard {
  /** Takes an update from the control thread of this server. */
  change(update: LoadUpdate): void;
  /** Takes a note from another server of the cluster. */
  take(from: string, note: unknown): void;
  /** Takes a note from a follower; null means that it has disconnected. */
  followed(from: string, note: unknown): void;
  /** Call this at least once a second. */
  poll(): void;
}

export interface LoadBoardOptions {
  readonly name: string;
  readonly now: () => number;
  /** Whether this server has a Raft leader, or a session with etcd. */
  readonly isConnected: () => boolean;
  /** Other servers that can be reached. */
  readonly others: () => Iterable<string>;
  readonly sendAll: (note: LoadNote) => void;
  /** Sends an estimate to the followers of this server. */
  readonly publish: (estimate: Uint8Array) => void;
  /** Sends news to the control thread of this server. */
  readonly notify: (news: LoadNews) => void;
}

export function createLoadBoard(options: LoadBoardOptions): LoadBoard {
  const { name, now, notify } = options;
  const local = createCollector(now);
  const followers = createCollector(now);
  const otherServers = createCollector(now);
  const role = createRole(options);
  let hasNewCounts = false;

  // Sends the other servers what this server and its followers have collected since the last note.
  // The control thread gets the followers' loads and reports too.
  const send = (estimate?: LoadNote["estimate"]): void => {
    const followerLoads = followers.takePushed();
    if (followerLoads.length > 0) notify({ kind: "load-news", pushed: followerLoads });
    const followerReports = followers.takeReports();
    if (followerReports.length > 0) notify({ kind: "load-news", reports: followerReports });

    // `failed` lists the POPs that a browser could not reach. Those failures are summed in the
    // store, so they are not passed on, or each server would count them again.
    const reports = [...local.takeReports(), ...followerReports].map(
      ({ failed: _, ...rest }) => rest,
    );
    const counted = hasNewCounts ? sumAnswers([...local.counted(), ...followers.counted()]) : null;
    const note = writeNote(counted, [...local.takePushed(), ...followerLoads], estimate, reports);
    hasNewCounts = false;
    if (note !== null) options.sendAll(note);
  };

  let previousOthers: readonly string[] = [];
  return {
    change(update) {
      local.take(name, update);
      hasNewCounts ||= update.counted !== undefined;

      const octets = update.estimate;
      if (octets === undefined || !role.isOwn()) return;
      send({ term: role.term(), octets });
      options.publish(octets);
    },
    take(from, rawNote) {
      const { counted, pushed = [], reports, estimate } = readNote(rawNote);
      if (counted !== undefined) otherServers.take(from, { counted });
      if (pushed.length > 0) notify({ kind: "load-news", pushed });
      if (reports !== undefined) notify({ kind: "load-news", reports });

      if (estimate === undefined || !role.accepts(from, estimate.term)) return;
      notify({ kind: "load-news", estimate: estimate.octets });
      options.publish(estimate.octets);
    },
    followed(from, rawNote) {
      if (rawNote === null) return followers.take(from, null);

      // Only the name of the connection is authenticated, so it replaces any name in the note.
      const note = readNote(rawNote);
      const pushed = (note.pushed ?? []).map((load) => ({ ...load, follower: from }));
      followers.take(from, { ...note, pushed });
    },
    poll() {
      send();

      // Drop the counts of a lost server. With anycast its queries move to the others, and would
      // count twice.
      const others = [...options.others()];
      for (const server of previousOthers)
        if (!others.includes(server)) otherServers.take(server, null);
      previousOthers = others;

      // Without recent counts of its own, this server does not balance by load reports, and takes
      // no part in the estimate.
      if (local.counted().length === 0) return role.wait();

      role.poll(others);
      // The counts of everybody else. The control thread has those of this server.
      const gathered = sumAnswers([...followers.counted(), ...otherServers.counted()]);
      notify({ kind: "load-news", gathered, isEstimating: role.isOwn() });
    },
  };
}

function createRole({ name, now, isConnected }: LoadBoardOptions) {
  // The name of the estimator ("" for none), and its term, which rises with each takeover.
  let [estimator, term] = ["", 0];
  let lastEstimateAt = now();

  return {
    isOwn: (): boolean => estimator === name,
    term: (): number => term,
    /**
     * Gives up the role and restarts the timeout, which only runs while this server could estimate
     * (E1).
     */
    wait(): void {
      lastEstimateAt = now();
      if (estimator === name) estimator = "";
    },
    /**
     * Adopts the sender as the estimator and returns true, if its estimate is to be used: it has a
     * later term, or the same term and an earlier name (E3), or is the estimator already. Any
     * sender is adopted if there is no estimator, or that one has been silent for a whole lease.
     */
    accepts(from: string, senderTerm: number): boolean {
      const isSilent = estimator !== name && now() > lastEstimateAt + NOTE_LEASE_MS;
      const wins =
        senderTerm > term || (senderTerm === term && from <= estimator) || from === estimator;
      if (!wins && !isSilent && estimator !== "") return false;

      [estimator, term, lastEstimateAt] = [from, senderTerm, now()];
      return true;
    },
    /** Takes over if the estimates have stopped and it is this server's turn (E2). */
    poll(others: readonly string[]): void {
      if (estimator === name) return;

      // Each reachable server with an earlier name gets one turn first.
      const serversAhead = others.filter((other) => other < name && other !== estimator).length;
      const leaseEndsAt = lastEstimateAt + NOTE_LEASE_MS;
      // While disconnected, keep half of the lease left, so that this server does not take over as
      // soon as it reconnects.
      if (!isConnected() && now() > leaseEndsAt - NOTE_LEASE_MS / 2)
        lastEstimateAt = now() - NOTE_LEASE_MS / 2;
      else if (now() > leaseEndsAt + serversAhead * TURN_MS) [estimator, term] = [name, term + 1];
    },
  };
}
