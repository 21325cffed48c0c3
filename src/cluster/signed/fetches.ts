// SPDX-License-Identifier: Apache-2.0
/**
 * Takes offers to the table: fetches the pieces that are lacking, checks them, and hands the zone to the loop.
 *
 * Invariants
 *   F1  A version that is begun is finished before a later one, so a zone that changes all the time arrives.
 *   F2  Zones take turns, so a large one delays no other.
 *   F3  An offer waits while its zone is not wanted, while it is older than the zone here (order.ts), and while it
 *       is signed for other steering than this server has.
 *   F4  Pieces are kept until the table has them. None is fetched twice, whatever becomes of its offer.
 */
import { setImmediate as turn } from "node:timers/promises";
import { fault } from "../../base/common/faults.ts";
import { reasonOf } from "../../base/common/reason.ts";
import { canBeServed } from "../../reconciler/core/signed-zones.ts";
import type { Loop } from "../../reconciler/jobs/loop.ts";
import { signedTable } from "../../reconciler/jobs/table-zones.ts";
import type { SigningSpec } from "../../serving/sign/types.ts";
import { joinDigests } from "../../serving/table/digest.ts";
import { decodeFacts } from "../../serving/table/signed-facts.ts";
import { joinPieces, lackingPieces, type Outline } from "../../serving/table/zone-pieces.ts";
import { served } from "../../steering/planning/state.ts";
import { signatureTrouble } from "./check.ts";
import { type Download, fill, nextPieces } from "./download.ts";
import type { Offer, OfferPage, OfferStatus, OwnQuestion, Stamp } from "./messages.ts";
import { isOlder, type Mark } from "./order.ts";

export interface Fetches {
  /** Resolves when nothing more can be fetched. */
  take(page: OfferPage): Promise<void>;
  /** False if the zone was dropped after its offer, and has to be offered again. */
  want(apex: string): boolean;
  /** What the zone is as of at least; without one, all zones. */
  stampOf(apex?: string): Stamp;
  /** An offer of it was taken or refused. */
  isOffered(apex: string): boolean;
  /** That of its last offer. */
  statusOf(apex: string): OfferStatus;
  /** When pieces have last come of a zone that needs more. */
  busyAt(): number;
  /** Why the stamp does not rise. */
  obstacle(): string;
  tick(): void;
  close(): void;
}

export interface FetchesOptions {
  readonly loop: Pick<Loop, "core" | "publisher" | "serving"> & {
    readonly received: Pick<
      Loop["received"],
      "has" | "put" | "settle" | "isSigned" | "markUnsigned"
    >;
    readonly signing: Pick<Loop["signing"], "onServed">;
  };
  readonly ask: (question: OwnQuestion) => Promise<unknown>;
  /** The revision that this server has loaded, and the version of its store. */
  readonly own: () => Stamp;
  /** By the row of the zone's keys; null if there is none here. */
  readonly specOf: (apex: string) => SigningSpec | null;
  readonly now: () => number;
  /** The caller settles such a zone. */
  readonly isAwaited: (apex: string) => boolean;
  /** Resolves when it may be tried again. */
  readonly onFailure: (error: unknown) => Promise<void>;
  /** Stamps may have risen. `hasFailed`: pieces are needed, and the last question for them has failed. */
  readonly onDone: (hasFailed: boolean) => void;
}

interface Job {
  readonly offer: Offer;
  readonly life: string;
  /** What the zone was as of before this offer, and before those that it has replaced. */
  readonly since: Stamp;
  /** F1. Null until it is begun. */
  download: Download | null;
  next: Job | null;
  /** F3: why it waits. */
  obstacle: string;
  /** The source does not send the pieces of this offer, so only another offer helps. */
  isGone: boolean;
}

interface State extends FetchesOptions {
  readonly jobs: Map<string, Job>;
  /** F2: of the jobs that can go on, in their order. */
  readonly ready: Set<string>;
  /** F4 */
  readonly pieces: Map<string, Map<string, Uint8Array>>;
  readonly marks: Map<string, Mark>;
  /** For zones without a mark. Without `isTrusted` the table is of a cluster that was set up anew. */
  floor: { readonly revision: number; readonly isTrusted: boolean };
  readonly statuses: Map<string, OfferStatus>;
  stamp: Stamp;
  page: Pick<OfferPage, "revision"> & { readonly life: string };
  running: Promise<void> | null;
  busyAt: number;
  isClosed: boolean;
}

/** Probes and plans need this thread too. Milliseconds. */
const TURN_MS = 10;
/** In one question. */
const PIECES_MAX = 512;
const SOUND: OfferStatus = { faults: [] };
const GONE = "the server that offered the zone does not send it";

export function createFetches(options: FetchesOptions): Fetches {
  const { loop, own } = options;
  const s: State = {
    ...options,
    jobs: new Map(),
    ready: new Set(),
    pieces: new Map(),
    marks: new Map(),
    floor: { revision: own().revision, isTrusted: true },
    statuses: new Map(),
    stamp: { revision: 0, version: 0 },
    page: { revision: 0, life: "" },
    running: null,
    busyAt: 0,
    isClosed: false,
  };
  loop.signing.onServed((apex) => s.jobs.has(apex) || s.pieces.delete(apex));
  const wanted = () => s.jobs.entries().filter(([apex]) => isWanted(s, apex));
  let last = own();
  let inputs: readonly unknown[] = [];
  return {
    take: (page) => takePage(s, page),
    want(apex) {
      if (s.jobs.has(apex)) void resume(s, [apex]);
      return s.jobs.has(apex) || !s.statuses.has(apex) || loop.received.isSigned(apex);
    },
    stampOf(apex) {
      if (apex !== undefined) return least(s.stamp, s.jobs.get(apex)?.since);
      return wanted().reduce((stamp, [, { since }]) => least(stamp, since), s.stamp);
    },
    isOffered: (apex) => s.statuses.has(apex),
    statusOf: (apex) => s.statuses.get(apex) ?? SOUND,
    busyAt: () => s.busyAt,
    obstacle() {
      const [apex, job] = wanted().find(([, { obstacle }]) => obstacle !== "") ?? [];
      const { revision } = own();
      if (s.page.revision < revision)
        return `the signing server has not loaded revision ${revision}`;
      return job ? `${apex}: ${job.obstacle}` : "no server offers the latest changes";
    },
    tick() {
      const stamp = own();
      if (stamp.revision < last.revision || stamp.version < last.version) {
        s.marks.clear();
        s.floor = { revision: stamp.revision, isTrusted: false };
      }
      last = stamp;
      const { core } = loop;
      const present = [core.desired, served(core), stamp.version, s.floor, s.page, s.stamp];
      if (present.some((one, i) => one !== inputs[i])) void resume(s, s.jobs.keys());
      inputs = present;
    },
    close() {
      s.isClosed = true;
    },
  };
}

const least = (a: Stamp, b = a): Stamp => ({
  revision: Math.min(a.revision, b.revision),
  version: Math.min(a.version, b.version),
});

const isWanted = ({ loop }: State, apex: string): boolean =>
  loop.received.has(apex) && loop.core.zones.get(apex)?.expired === false;

const headerOf = ({ loop }: State, apex: string) =>
  signedTable(() => loop.publisher.image).zoneOf(apex);

function takePage(s: State, { offers, next, revision, settled }: OfferPage): Promise<void> {
  const { life } = next;
  for (const offer of offers) {
    const old = s.jobs.get(offer.apex);
    const isBegun = old?.download != null && old.obstacle === "";
    const since = (isBegun ? old.next : old)?.since ?? s.stamp;
    const job = { offer, life, since, download: null, next: null, obstacle: "", isGone: false };
    if (isBegun) old.next = job;
    else s.jobs.set(offer.apex, job);
  }
  s.page = { revision, life };
  s.stamp = settled ?? s.stamp;
  return resume(
    s,
    offers.map(({ apex }) => apex),
  );
}

function resume(s: State, apexes: Iterable<string>): Promise<void> {
  for (const apex of apexes) if (!s.jobs.get(apex)?.isGone) s.ready.add(apex);
  s.running ??= run(s);
  return s.running;
}

async function run(s: State): Promise<void> {
  // The core may be in the middle of an event.
  await Promise.resolve();
  let hasFailed = false;
  do {
    const batch = gather(s);
    s.onDone(hasFailed && s.ready.size > 0);
    try {
      if (batch.length > 0) await download(s, batch);
      else if (s.ready.size > 0) await turn();
      hasFailed = false;
    } catch (error) {
      hasFailed = true;
      await s.onFailure(error);
    }
  } while (s.ready.size > 0 && !s.isClosed);
  s.running = null;
}

/** Finishes what needs no pieces, and gives the jobs for the next question. */
function gather(s: State): Job[] {
  const until = performance.now() + TURN_MS;
  const batch: Job[] = [];
  let count = 0;
  for (const apex of s.ready) {
    if (s.isClosed || count >= PIECES_MAX || performance.now() > until) break;
    const job = advance(s, apex);
    if (job === null) s.ready.delete(apex);
    // Only the first piece of a question can be continued.
    else if (batch.length > 0 && job.download!.cut !== null) break;
    else {
      batch.push(job);
      count += nextPieces(job.download!).length;
    }
  }
  return batch;
}

/** Gives the job if it needs pieces. */
function advance(s: State, apex: string): Job | null {
  const job = s.jobs.get(apex);
  if (job === undefined) return null;
  if (job.download !== null && job.obstacle === "" && job.download.lacking.size > 0) return job;
  try {
    if (!attempt(s, job)) return job.obstacle === "" ? job : replace(s, job);
  } catch (error) {
    refuse(s, apex, reasonOf(error));
  }
  if (job.next === null) s.jobs.delete(apex);
  else s.jobs.set(apex, job.next);
  return advance(s, apex);
}

/** A job that waits gives way to a later one. */
function replace(s: State, { offer: { apex }, next, since }: Job): Job | null {
  if (next === null) return null;
  s.jobs.set(apex, { ...next, since });
  return advance(s, apex);
}

/** True if the job is done. Throws if the zone must not be served. */
function attempt(s: State, job: Job): boolean {
  const { apex, outline, sequence } = job.offer;
  const status = JSON.parse(job.offer.status) as OfferStatus;
  if (outline === null && status.faults.length === 0 && status.signingFault === undefined) {
    for (const list of [s.statuses, s.pieces, ...(isWanted(s, apex) ? [] : [s.marks])])
      list.delete(apex);
    return true;
  }
  if (!job.isGone) job.obstacle = obstacleOf(s, job, status);
  if (job.obstacle !== "") return false;
  const built = outline && complete(s, job, outline);
  if (outline !== null && built === null) return false;
  if (built !== null) {
    const version = status.basis?.version ?? 0;
    s.marks.set(apex, { life: job.life, sequence, revision: s.page.revision, version });
  }
  s.loop.received.put(apex, built, status);
  setStatus(s, apex, status);
  return true;
}

/** Null while pieces are lacking. The table may have changed since the download began. */
function complete(s: State, job: Job, outline: Outline) {
  const { apex } = job.offer;
  const inForce = headerOf(s, apex);
  const lacking = lackingPieces(outline, inForce?.header ?? null);
  const known = s.pieces.get(apex)?.entries() ?? [];
  const pieces = new Map([...known].filter(([key]) => lacking.delete(key)));
  s.pieces.set(apex, pieces);
  const sizeMax = s.loop.publisher.image.views.u8.length;
  job.download = { outline, lacking, pieces, cut: null, sizeMax, trouble: "" };
  if (lacking.size > 0) return null;
  const built = joinPieces(outline, pieces);
  const trouble = pieces.size === 0 ? "" : signatureTrouble(built, inForce, s.specOf(apex));
  if (trouble !== "") throw new Error(trouble);
  return built;
}

/** F3 */
function obstacleOf(s: State, { offer, life }: Job, { basis }: OfferStatus): string {
  const { apex, outline, sequence } = offer;
  if (!isWanted(s, apex))
    return "this server does not expect a signed copy of the zone, or the zone has expired";
  if (outline === null) return "";
  const facts = decodeFacts(outline.facts);
  const isOwn = life === s.page.life;
  const offered = {
    ...facts,
    life,
    sequence,
    serial: outline.zone.serial,
    version: basis?.version ?? 0,
    revision: isOwn ? s.page.revision : 0,
    settled: isOwn ? s.stamp.revision : 0,
  };
  const mark = s.marks.get(apex);
  const header = mark !== undefined || s.floor.isTrusted ? headerOf(s, apex)?.header : undefined;
  const inForce = header?.signing ? { ...header.signing.facts, serial: header.serial } : null;
  const first = { life: "", sequence: 0, revision: s.floor.revision, version: null };
  if (isOlder(offered, mark ?? first, inForce, s.specOf(apex)?.step ?? 0))
    return "the version that is offered is older than the one here";
  const fits = canBeServed(s.loop.core, outline.policies, facts.versions);
  return fits ? "" : "it is signed for other pools or policies than this server has";
}

function refuse(s: State, apex: string, reason: string): void {
  const detail = `zone ${apex}: the version that was sent is refused: ${reason}`;
  const faults = [fault("DNSSEC_NOT_RECEIVED", { file: "", line: 0, column: 0 }, detail)];
  s.pieces.delete(apex);
  setStatus(s, apex, { faults, lag: detail });
}

function setStatus(s: State, apex: string, { faults, lag }: OfferStatus): void {
  s.statuses.set(apex, faults.length === 0 && lag === undefined ? SOUND : { faults, lag });
  if (!s.isAwaited(apex)) s.loop.received.settle(apex, faults);
}

async function download(s: State, batch: readonly Job[]): Promise<void> {
  const asked = batch.map((job) => nextPieces(job.download!));
  const zones = batch.map(({ offer: { apex, sequence } }, i) => {
    return { apex, sequence, digests: joinDigests(asked[i]!.map(({ digest }) => digest)) };
  });
  const at = batch[0]!.download!.cut?.at ?? 0;
  const answer = await s.ask({ kind: "zone-pieces", zones, at });
  if (!Array.isArray(answer) || answer.length === 0)
    throw new Error("the other server sent no zone data");
  let from = 0;
  for (const [i, job] of batch.entries()) {
    const parts = answer.slice(from, from + asked[i]!.length);
    if (parts.length === 0 || s.isClosed) return;
    from += parts.length;
    const { apex } = job.offer;
    if (!fill(job.download!, asked[i]!, parts)) {
      job.obstacle = GONE;
      job.isGone = true;
    } else if (job.download!.trouble !== "") drop(s, job);
    else if (job.download!.lacking.size > 0) s.busyAt = s.now();
    // F2
    s.ready.delete(apex);
    s.ready.add(apex);
  }
}

function drop(s: State, { offer: { apex }, download, next }: Job): void {
  refuse(s, apex, download!.trouble);
  if (next === null) s.jobs.delete(apex);
  else s.jobs.set(apex, next);
}
