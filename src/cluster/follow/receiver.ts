// SPDX-License-Identifier: Apache-2.0
/**
 * Decides which messages from the cluster a follower accepts: health tables, revisions of the
 * configuration, and pages of the store. It saves the accepted ones, announces them to the rest of
 * this server, and forwards them to its own followers. The "marks" (saved.ts) are the positions of
 * the newest accepted messages: a generation for health tables, and the index of the cluster state
 * for revisions.
 *
 * Invariants
 *   R1  A message without a valid signature changes nothing (signatures.ts).
 *   R2  Neither does a message that is older than one accepted before, even before a restart. A
 *       duplicate is ignored without an error, because relays and servers may both send it.
 *   R3  A health table is announced unchanged. The code that knows the pools decides which of its
 *       statuses to trust (src/steering/planning/following.ts).
 *   R4  A new message is saved before it is marked as accepted. In the other order, a server that
 *       was killed in between would reject it as a duplicate (R2).
 *   R5  A server that forwards health but not the revision, as one with a full disk does, counts as
 *       silent. So the follower switches to another one.
 */
import { decode } from "@msgpack/msgpack";
import { reasonOf } from "../../base/common/reason.ts";
import { sameValue } from "../../base/common/same-value.ts";
import type { FollowedReport, LoadNews } from "../../runtime/threads/cluster-messages.ts";
import { currentRevisionNumber } from "../../state/revision/changes.ts";
import { compareGenerations, generationText } from "../../state/revision/generation.ts";
import type { Published, PublisherFrame, Signed, StateTable } from "./frames.ts";
import type { SavedState } from "./saved.ts";
import type { StoreFollower } from "./store-follower.ts";

/** The pause before a revision is installed again after a disk error. */
const DISK_RETRY_MS = 10_000;
/**
 * How long a revision may be missing before its sender counts as silent (R5). A relay may need this
 * time to fetch it.
 */
const LACK_MS = 5000;

export interface Receiver {
  take(frame: Exclude<PublisherFrame, { kind: "answer" | "branch-survey" }>): void;
  /** Records why a page of the store was refused; "" means that one was accepted. */
  refusePage(reason: string): void;
  /** Announces the health table that was saved by the last run. */
  begin(): void;
  /**
   * Returns a predicate for frames that carry newer health than this server has at this moment. It
   * accepts nothing.
   */
  newerThanNow(): (frame: Exclude<PublisherFrame, { kind: "answer" }>) => boolean;
  /**
   * The number of refusals and the current reason. `revision` is the one that could not be written
   * to disk; 0 for none.
   */
  readonly refused: () => {
    readonly count: number;
    readonly reason: string;
    /** The message was older than one accepted before (R2). */
    readonly isOlder: boolean;
    readonly revision: number;
  };
}

export interface ReceiverOptions {
  readonly saved: SavedState;
  /** Returns why the signature is invalid; "" if it is valid. */
  readonly verify: (signed: Signed) => string;
  /** Installs a revision; rejects if that fails. */
  readonly install: (update: RevisionMessage) => Promise<void>;
  /** Sends a report to the main thread. */
  readonly announce: (report: FollowedReport | LoadNews) => void;
  /** Sends a health table to the followers of this server. */
  readonly forward: (table: Signed) => void;
  /**
   * Reports that the followed server is delivering updates. Without these calls it counts as
   * silent, and is left.
   */
  readonly alive: () => void;
  /** The number of the revision that this server has. */
  readonly revision?: () => number;
  /** Takes the pages of the store. */
  readonly rows?: Pick<StoreFollower, "take" | "isWithheld">;
  /** Called with the cluster's time at which a new table was published. */
  readonly onTime?: (atMs: number) => void;
  /** Called with the reason of a refusal, but not again while one of the same kind lasts. */
  readonly onRefused: (reason: string) => void;
  /**
   * Called when the operator has removed the marks. Messages that were refused are acceptable
   * again, so everything must be resent.
   */
  readonly onReset: () => void;
}

export interface RevisionMessage {
  readonly published: Extract<Published, { kind: "revision" }>;
  readonly signed: Signed;
  /** The new files of the revision, if they were pushed ahead of it. Missing ones are fetched. */
  readonly files: readonly Uint8Array[];
}

export function createReceiver(options: ReceiverOptions): Receiver {
  const { saved, announce } = options;
  const refusals = createRefusals(options.onRefused);
  const isNewer = createOrderCheck(options, refusals);
  // The files of the last "files" frame. They belong to the signed frame that follows it.
  let pushedFiles: readonly Uint8Array[] = [];
  let lastBeliefs: StateTable["beliefs"] | null = null;
  /** The number of the revision that was sent last, whether or not it was accepted. */
  let offeredRevision = 0;
  const isRevisionWithheld = createLackTimer(options);

  const takeTable = (signed: Signed, table: StateTable): void => {
    const { generation, beliefs, atMs, storeVersion = 0 } = table;
    const mark = saved.marks().generation;
    const [received, accepted] = [generation, mark].map(generationText) as [string, string];
    const compare = (): number => compareGenerations(generation, saved.marks().generation);
    if (!isNewer("health", received, accepted, compare)) return;

    if (atMs !== undefined) options.onTime?.(atMs);
    const unixMs = Date.now();
    saved.keep({ table: signed, tableMs: unixMs });
    // Save before marking (R4). A change of loads alone is not saved: they change all the time, and
    // may be a minute old on disk.
    if (!sameValue(beliefs, lastBeliefs, "loads")) saved.save();
    lastBeliefs = beliefs;
    saved.mark({ generation });

    const lacksRows = options.rows?.isWithheld(storeVersion) ?? false;
    // A table is a sign of life only if its sender also delivers the revision and the rows that it
    // refers to (R5).
    if (!isRevisionWithheld(generation.revision, offeredRevision) && !lacksRows) options.alive();

    options.forward(signed);
    const { revision } = generation;
    announce({ kind: "followed", revision, beliefs, unixMs, own: saved.content.own });
    if (table.estimate !== undefined) announce({ kind: "load-news", estimate: table.estimate });

    refusals.clear("health", "signature");
    // The cluster has a later revision than the one that was refused as older, so its sender was
    // merely behind.
    if (revision > offeredRevision) refusals.clear("older");
  };
  const takeRevision = createRevisionTaker(options, refusals, isNewer);

  return {
    refused: refusals.state,
    refusePage: (reason) =>
      reason === "" ? refusals.clear("changes") : refusals.add("changes", reason),
    take(frame) {
      if (frame.kind === "rows") {
        if (saved.checkReset()) options.onReset();
        options.rows?.take({ ...frame.signed });
        return;
      }

      if (frame.kind === "files") {
        ({ files: pushedFiles } = frame);
        return;
      }

      const signatureFault = options.verify(frame);
      if (signatureFault !== "") {
        refusals.add("signature", signatureFault);
        return;
      }

      const published = decode(frame.payload) as Published;
      if (published.kind === "table") takeTable(frame, published);
      else {
        offeredRevision = currentRevisionNumber(published.saved);
        void takeRevision({ published, signed: frame, files: pushedFiles });
      }
      pushedFiles = [];
    },
    newerThanNow: () => isNewerThan(saved.marks().generation, options),
    begin: () => announceSaved(options),
  };
}

function announceSaved({ saved, announce, forward }: ReceiverOptions): void {
  const { table, tableMs: unixMs, own } = saved.content;
  if (table === null) return;
  // It was verified on arrival, and is not verified again because its certificate may have expired
  // since.
  const { generation, beliefs } = decode(table.payload) as StateTable;

  announce({ kind: "followed", revision: generation.revision, beliefs, unixMs, own });
  forward(table);
}

/**
 * Returns a predicate for the frames of one connection. It is true for a valid table that is newer
 * than `generation`, provided that rows came before it or the cluster has none.
 */
function isNewerThan(
  generation: StateTable["generation"],
  { verify }: ReceiverOptions,
): ReturnType<Receiver["newerThanNow"]> {
  let hasRows = false;
  return (frame) => {
    hasRows ||= frame.kind === "rows";
    if (frame.kind !== "signed" || verify(frame) !== "") return false;
    const published = decode(frame.payload) as Published;
    if (published.kind !== "table") return false;

    // The follower would leave a relay that forwards no rows again.
    const isComplete = hasRows || !published.storeVersion;
    return isComplete && compareGenerations(published.generation, generation) > 0;
  };
}

/** Returns a check whether health tables have referred to a missing revision for too long (R5). */
function createLackTimer({ revision }: ReceiverOptions) {
  let since: number | null = null;
  return (tableRevision: number, offered: number): boolean => {
    const isLacking = tableRevision > Math.max(offered, revision?.() ?? tableRevision);
    since = isLacking ? (since ?? performance.now()) : null;
    return since !== null && performance.now() - since >= LACK_MS;
  };
}

/** True for an error of a system call, most likely a failed write to disk. */
export function isSystemCallError(error: unknown): boolean {
  return (error as NodeJS.ErrnoException).errno !== undefined;
}

/**
 * Returns a function that installs a revision if it is newer. After a disk error it retries later.
 * After any other failure it tries the same revision from another server, if one has arrived
 * meanwhile.
 */
function createRevisionTaker(
  options: ReceiverOptions,
  refusals: ReturnType<typeof createRefusals>,
  isNewer: ReturnType<typeof createOrderCheck>,
): (message: RevisionMessage) => Promise<void> {
  const { saved } = options;
  /** The index of the revision being installed; 0 for none. */
  let installingIndex = 0;
  /** The same revision from another server, kept in case the first server goes away. */
  let duplicate: RevisionMessage | null = null;
  let retryTimer: NodeJS.Timeout | undefined;

  const takeRevision = async (message: RevisionMessage): Promise<void> => {
    const { index } = message.published.saved;
    const latestIndex = (): number => Math.max(installingIndex, saved.marks().index);
    if (index === installingIndex) {
      duplicate = message;
      return;
    }

    const accepted = `change ${latestIndex()}`;
    if (!isNewer("configuration", `change ${index}`, accepted, () => index - latestIndex())) return;

    clearTimeout(retryTimer);
    installingIndex = index;
    duplicate = null;
    options.alive();

    let failure: unknown = null;
    try {
      await options.install(message);
      saved.keep({ revision: message.signed });
      saved.save();
      saved.mark({ index });
      refusals.clear("configuration", "signature");
      refusals.notWritten(0);
    } catch (error) {
      failure = error;
      refusals.add("configuration", reasonOf(error));
      if (isSystemCallError(error))
        refusals.notWritten(currentRevisionNumber(message.published.saved));
    }

    // A newer revision has arrived meanwhile.
    if (installingIndex !== index) return;
    installingIndex = 0;
    if (failure === null) return;

    // Another server cannot help with a disk error, so only waiting is left.
    if (isSystemCallError(failure))
      retryTimer = setTimeout(() => void takeRevision(message), DISK_RETRY_MS).unref();
    else if (duplicate !== null) await takeRevision(duplicate);
  };
  return takeRevision;
}

type Subject = "health" | "configuration" | "changes" | "signature";
/**
 * The key under which a refusal is kept until it is cleared. An outdated revision has its own key,
 * because that refusal also ends without a newer revision.
 */
type RefusalKey = Subject | "older";

/**
 * Returns a check whether a message is newer than the last accepted one, which records an older one
 * as refused (R2). `compare` returns less than 0 for an older message, and 0 for a duplicate.
 * `received` and `accepted` are the two positions as text, for the reason.
 */
function createOrderCheck(
  { saved, onReset }: ReceiverOptions,
  refusals: ReturnType<typeof createRefusals>,
) {
  return (subject: Subject, received: string, accepted: string, compare: () => number): boolean => {
    // Check for a reset first, because accepting a message would write the file of marks again.
    if (saved.checkReset()) onReset();

    const order = compare();
    const advice = `A server that is behind catches up automatically. Only if the cluster was rebuilt or restored from a backup, remove ${saved.marksFile}`;
    const kind = subject === "configuration" ? "older" : "health";
    if (order < 0) refusals.add(subject, `${received} is older than ${accepted}. ${advice}`, kind);
    else if (kind === "older") refusals.clear(kind);
    return order > 0;
  };
}

function createRefusals(onRefused: (reason: string) => void) {
  let count = 0;
  let unwrittenRevision = 0;
  const reasons = new Map<RefusalKey, string>();
  return {
    add(subject: Subject, detail: string, kind: RefusalKey = subject): void {
      count += 1;
      const reason = `${subject}: ${detail}`;
      // Such messages may come every second, so only the first of a kind is logged.
      if (!reasons.delete(kind)) onRefused(reason);
      reasons.set(kind, reason);
    },
    clear(...kinds: readonly RefusalKey[]): void {
      for (const kind of kinds) reasons.delete(kind);
    },
    /** Records the revision that could not be written to disk; 0 for none. */
    notWritten(number: number): void {
      unwrittenRevision = number;
    },
    state: () => ({
      count,
      reason: [...reasons.values()].at(-1) ?? "",
      // Health is refused for no other reason.
      isOlder: ["older", "health"].includes([...reasons.keys()].at(-1) ?? ""),
      revision: unwrittenRevision,
    }),
  };
}
