// SPDX-License-Identifier: Apache-2.0
/**
 * Replicates the store through Raft; it implements `Replica`. Batches are entries of the same log
 * as revisions, and each server applies them to its file. A server whose file is not "shared"
 * (known to be the cluster's store) copies it from any other server.
 */
import { reasonOf } from "../../base/common/reason.ts";
import { currentRevisionNumber } from "../../state/revision/changes.ts";
import type { Cursor } from "../../state/store/reader.ts";
import type { Driver } from "../raft/driver.ts";
import type { Peers } from "../raft/peers.ts";
import { createTurns } from "../thread/notifier.ts";
import type { ClusterView } from "../thread/status.ts";
import { type Applier, type ApplierOptions, createApplier } from "./raft-applier.ts";
import { createRequests } from "./raft-requests.ts";
import {
  createSeeker,
  describeStoreFile,
  type PlacedPage,
  type SeekerOptions,
  type StoreQuestion,
} from "./raft-seeker.ts";
import { findAbsenceReason, type Replica } from "./replica.ts";
import { createServing, type Report, type Serving } from "./serving.ts";
import { awaitUnless, coalesce, REFUSAL_MS, RESULT_MS, stopwatch } from "./waiting.ts";

/** The pause between two searches for a copy of the store. */
const SEARCH_MS = 100;

export interface RaftReplicaOptions extends SeekerOptions, Pick<ApplierOptions, "stateFolder"> {
  readonly driver: Pick<Driver, "raft" | "applied">;
  readonly peers: () => Pick<Peers, "tell" | "statuses" | "since"> | null;
}

export interface RaftReplica extends Replica {
  /** Reports the latest known commit index. */
  committed(index: number): void;
  /** Resolves when the file has all committed entries; at once if it is not shared. */
  settled(): Promise<void>;
  /** The index up to which the log may be compacted, after `save`. */
  finished(): number;
  save(): Promise<void>;
  /** Applies the entries up to here to the file on disk, committed or not. */
  finish(last: number): Promise<void>;
  answer(from: string, question: StoreQuestion): Promise<unknown>;
  /** Call this every second. */
  poll(): void;
  close(): Promise<void>;
}

export function createRaftReplica(options: RaftReplicaOptions): RaftReplica {
  const { file, driver, leadership, view } = options;
  const { raft } = driver;
  const inTurn = createTurns();

  const requests = createRequests({
    leadership,
    hasDiskTrouble: () => Boolean(view().diskTrouble),
    reach: (index) => loop.reach(index),
    /**
     * What this server has seen when it sends a batch, by which the applier checks the batch
     * (raft-entries.ts).
     */
    origin() {
      const state = leadership.state();
      const seen = Math.max(driver.applied(), state.index);
      return { term: raft.term, seen, revision: currentRevisionNumber(state) };
    },
  });
  const applier = createApplier({ ...options, ...requests, log: raft.log, history: raft.id });
  const loop = createLoop(options, applier, inTurn);

  const serving = createServing({ file, others: () => listOtherServers(view()) });
  const push = createPusher(options, serving);
  serving.onChange(push);
  file.onChange(() => file.isShared() || requests.onLost());

  const readPlacedPage = async (after: Cursor): Promise<PlacedPage> => {
    const place = applier.place();
    // After a start, the file is ahead of the place until the log has been read again.
    const isAtPlace = file.isShared() && place.position >= file.head().position;
    if (!isAtPlace) throw new Error("its store is not up to date");
    return { ...(await file.page(after)), place };
  };

  return {
    confirm: requests.confirm,
    apply: requests.apply,
    serving,
    committed: loop.committed,
    settled: async () => (file.isShared() ? loop.reach() : undefined),
    finished: () => (file.isShared() ? applier.place().position : Number.POSITIVE_INFINITY),
    // A file that is not shared needs nothing from the log, and a running copy could block this for
    // long.
    save: async () => (file.isShared() ? inTurn(applier.save) : undefined),
    finish: (last) => inTurn(() => applier.advance(last).then(applier.save)),
    async answer(from, question) {
      if (question.kind === "store-report") return serving.take(from, question.report);
      if (question.kind === "store-page") return inTurn(() => readPlacedPage(question.after));
      return describeStoreFile(file, applier);
    },
    poll() {
      loop.poll();
      push();
    },
    close: loop.close,
  };
}

/** Maps each other server to the reason why changes do not wait for it, or to "". */
function listOtherServers({ name, servers, statuses }: ClusterView): ReadonlyMap<string, string> {
  const others = servers.filter((server) => server.name !== name);
  return new Map(
    others.map((server) => [server.name, findAbsenceReason(statuses.get(server.name))]),
  );
}

/** Keeps the file up to date, and lets requests wait for that. */
function createLoop(
  options: RaftReplicaOptions,
  applier: Applier,
  inTurn: ReturnType<typeof createTurns>,
) {
  const { file, driver, log } = options;
  const waiters = new Set<() => void>();
  const seeker = createSeeker(options, applier);
  let committed = 0;
  let isClosed = false;
  let failure = "";
  let searchTimer: NodeJS.Timeout | undefined;

  const catchUp = async (): Promise<void> => {
    if (isClosed) return;
    await file.check();
    await applier.advance(committed);
    if (!file.isShared() && (await seeker.seek(() => isClosed))) await applier.advance(committed);
    if (file.isShared() && committed > 0) file.markComplete();
    failure = "";
  };

  const onFailure = (error: unknown): void => {
    const reason = reasonOf(error);
    if (reason !== failure && !isClosed) log.warn({ reason }, "the store is not up to date");
    failure = reason;
  };

  const run = coalesce(async () => {
    await inTurn(catchUp).catch(onFailure);
    for (const check of waiters) check();
    clearTimeout(searchTimer);

    // While the file is not shared, search again soon. Without a leader, after a failure, or if an
    // operator must act, the next poll is enough.
    const isSeeking = !file.isShared() && driver.raft.leader !== "" && failure === "";
    if (isSeeking && !isClosed && seeker.trouble() === "") searchTimer = setTimeout(run, SEARCH_MS);
  });

  return {
    committed(index: number): void {
      committed = Math.max(committed, index);
      void run();
    },
    poll: (): void => void run(),
    /**
     * Resolves when the file is shared and has the entries up to `index`. Rejects after a timeout,
     * which is shorter if there is a known obstacle.
     */
    async reach(index = committed): Promise<void> {
      const isReached = (): boolean => file.isShared() && applier.place().position >= index;
      if (isReached()) return;

      const { promise, resolve } = Promise.withResolvers<void>();
      const check = (): void => (isReached() ? resolve() : undefined);
      const elapsed = stopwatch();
      const isHopeless = (): boolean => failure !== "" || seeker.trouble() !== "";
      waiters.add(check);
      await awaitUnless(promise, () => elapsed() > (isHopeless() ? REFUSAL_MS : RESULT_MS));
      waiters.delete(check);
      if (isReached()) return;

      const reason = seeker.trouble() || failure || "it is catching up";
      throw new Error(`the store of ${options.view().name} is not up to date: ${reason}`);
    },
    async close(): Promise<void> {
      isClosed = true;
      clearTimeout(searchTimer);
      await run();
    },
  };
}

/** Returns a function that sends this server's progress report to each server that lacks it. */
function createPusher({ peers }: RaftReplicaOptions, serving: Serving): () => void {
  const initialReport = serving.own();
  /**
   * `since` identifies the connection. A report is resent on a new one, because it may have been
   * lost, or the server restarted.
   */
  const sent = new Map<string, { readonly report: Report; readonly since: number | undefined }>();

  return () => {
    const [report, connections] = [serving.own(), peers()];
    if (report === initialReport || connections === null) return;

    for (const name of connections.statuses.keys()) {
      const [last, since] = [sent.get(name), connections.since.get(name)];
      if (last?.report === report && last.since === since) continue;
      const question: StoreQuestion = { kind: "store-report", report };
      if (connections.tell(name, question)) sent.set(name, { report, since });
    }
  };
}
