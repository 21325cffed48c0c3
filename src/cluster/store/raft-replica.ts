// SPDX-License-Identifier: Apache-2.0
/**
 * The store over Raft. Batches are entries of the same log as revisions, and each server applies them to
 * its file. A server whose file is not that of the cluster copies it from another one, whoever leads: the
 * leader may run a version without the store.
 */
import { reasonOf } from "../../base/common/reason.ts";
import { currentNumber } from "../../state/revision/changes.ts";
import { FEW_COPIES, hasFewCopies } from "../../state/revision/served.ts";
import type { Cursor } from "../../state/store/reader.ts";
import type { Driver } from "../raft/driver.ts";
import type { Peers } from "../raft/peers.ts";
import { createTurns } from "../thread/notifier.ts";
import type { ClusterView } from "../thread/status.ts";
import { type Applier, type ApplierOptions, createApplier } from "./raft-applier.ts";
import { createRequests } from "./raft-requests.ts";
import {
  createSeeker,
  fileState,
  type PlacedPage,
  type SeekerOptions,
  type StoreQuestion,
} from "./raft-seeker.ts";
import { absenceOf, type Replica } from "./replica.ts";
import { createServing, type Report, type Serving } from "./serving.ts";
import { coalesce, REFUSAL_MS, RESULT_MS, stopwatch, unless } from "./waiting.ts";

/** Between two searches for the store. Milliseconds. */
const SEARCH_MS = 100;

export interface RaftReplicaOptions extends SeekerOptions, Pick<ApplierOptions, "stateFolder"> {
  readonly driver: Pick<Driver, "raft" | "applied">;
  readonly peers: () => Pick<Peers, "tell" | "statuses" | "since"> | null;
}

export interface RaftReplica extends Replica {
  /** The entries up to here are committed, and no later one is known to be. */
  committed(index: number): void;
  /** Resolves when a shared file has those entries. */
  settled(): Promise<void>;
  /** Up to where the log may be compacted, after `save`. */
  finished(): number;
  save(): Promise<void>;
  /** Applies the entries up to here to the file on disk, committed or not. */
  finish(last: number): Promise<void>;
  answer(from: string, question: StoreQuestion): Promise<unknown>;
  /** To be called every second. */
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
    origin() {
      const state = leadership.state();
      const seen = Math.max(driver.applied(), state.index);
      return { term: raft.term, seen, revision: currentNumber(state) };
    },
  });
  const applier = createApplier({ ...options, ...requests, log: raft.log, history: raft.id });
  const loop = createLoop(options, applier, inTurn);
  const serving = createServing({ file, others: () => othersOf(view()) });
  const push = createPusher(options, serving);
  const warnOfFewCopies = createCopiesWarning(options);
  serving.onChange(push);
  file.onChange(() => file.isShared() || requests.onLost());
  const page = async (after: Cursor): Promise<PlacedPage> => {
    const place = applier.place();
    // After a start the file is ahead until the log was read again.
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
    // A copy may take long, and needs nothing of the log.
    save: async () => (file.isShared() ? inTurn(applier.save) : undefined),
    finish: (last) => inTurn(() => applier.advance(last).then(applier.save)),
    async answer(from, question) {
      if (question.kind === "store-report") return serving.take(from, question.report);
      if (question.kind === "store-page") return inTurn(() => page(question.after));
      return fileState(file, applier);
    },
    poll() {
      loop.poll();
      push();
      warnOfFewCopies();
    },
    close: loop.close,
  };
}

function othersOf({ name, servers, statuses }: ClusterView): ReadonlyMap<string, string> {
  const others = servers.filter((one) => one.name !== name);
  return new Map(others.map((one) => [one.name, absenceOf(statuses.get(one.name))]));
}

function createCopiesWarning({ view, log }: RaftReplicaOptions): () => void {
  let isLogged = false;
  return () => {
    if (isLogged) return;
    const { name, own, servers, statuses } = view();
    const all = servers.map((one) => (one.name === name ? own : statuses.get(one.name)));
    isLogged = hasFewCopies(all);
    if (isLogged) log.warn(FEW_COPIES);
  };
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
  let again: NodeJS.Timeout | undefined;
  const work = async (): Promise<void> => {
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
    await inTurn(work).catch(onFailure);
    for (const check of waiters) check();
    clearTimeout(again);
    const isSeeking = !file.isShared() && driver.raft.leader !== "" && failure === "";
    if (isSeeking && !isClosed && seeker.trouble() === "") again = setTimeout(run, SEARCH_MS);
  });
  return {
    committed(index: number): void {
      committed = Math.max(committed, index);
      void run();
    },
    poll: (): void => void run(),
    async reach(index = committed): Promise<void> {
      const isThere = (): boolean => file.isShared() && applier.place().position >= index;
      if (isThere()) return;
      const { promise, resolve } = Promise.withResolvers<void>();
      const check = (): void => (isThere() ? resolve() : undefined);
      const elapsed = stopwatch();
      const isHopeless = (): boolean => failure !== "" || seeker.trouble() !== "";
      waiters.add(check);
      await unless(promise, () => elapsed() > (isHopeless() ? REFUSAL_MS : RESULT_MS));
      waiters.delete(check);
      if (isThere()) return;
      const reason = seeker.trouble() || failure || "it is catching up";
      throw new Error(`the store of ${options.view().name} is not up to date: ${reason}`);
    },
    async close(): Promise<void> {
      isClosed = true;
      clearTimeout(again);
      await run();
    },
  };
}

/** Returns the function that sends the own report to the servers that lack it. */
function createPusher({ peers }: RaftReplicaOptions, serving: Serving): () => void {
  const first = serving.own();
  /** `since` tells connections apart: a report may be lost with one, and a restart forgets all. */
  const sent = new Map<string, { readonly report: Report; readonly since: number | undefined }>();
  return () => {
    const [report, now] = [serving.own(), peers()];
    if (report === first || now === null) return;
    for (const name of now.statuses.keys()) {
      const [last, since] = [sent.get(name), now.since.get(name)];
      if (last?.report === report && last.since === since) continue;
      const question: StoreQuestion = { kind: "store-report", report };
      if (now.tell(name, question)) sent.set(name, { report, since });
    }
  };
}
