// SPDX-License-Identifier: Apache-2.0
/**
 * Decides which messages of a cluster a follower accepts, and passes them on.
 *
 * Invariants
 *   R1  A message without a valid signature changes nothing (signatures.ts).
 *   R2  Neither does one that is older than what was accepted before, also before a restart. The
 *       same one again is ignored: relays and servers send it, too.
 *   R3  A table is announced as it came. Which of its statuses are believed is decided where the
 *       pools are known (src/steering/planning/following.ts).
 *   R4  A new message is saved before it is marked as accepted: by R2, a server that was killed in between
 *       would not take it again.
 *   R5  A server that passes on health but not the revision, as one with a full disk does, counts as
 *       silent. So the follower turns to another one.
 */
import { decode } from "@msgpack/msgpack";
import { reasonOf } from "../../base/common/reason.ts";
import { sameValue } from "../../base/common/same-value.ts";
import type { FollowedReport, LoadNews } from "../../runtime/threads/messages.ts";
import { currentNumber } from "../../state/revision/changes.ts";
import { compareGenerations, generationText } from "../../state/revision/generation.ts";
import { IS_OLDER } from "../fixed-texts.ts";
import type { Published, PublisherFrame, Signed, StateTable } from "./frames.ts";
import type { SavedState } from "./saved.ts";
import type { StoreFollower } from "./store-follower.ts";

/** Before a revision is taken over again for which the disk had no room. Milliseconds. */
const AGAIN_MS = 10_000;
/** A relay may need this time to fetch a revision. Milliseconds. */
const LACK_MS = 5000;

export interface Receiver {
  take(frame: Exclude<PublisherFrame, { kind: "answer" | "branch-survey" }>): void;
  /** A page of the store was refused for this reason; "": one was accepted. */
  refusePage(reason: string): void;
  /** Has what was kept of the last run announced. */
  begin(): void;
  /** Returns a check whether a message has newer health than this server has now. It changes nothing. */
  newerThanNow(): (frame: Exclude<PublisherFrame, { kind: "answer" }>) => boolean;
  /** `revision`: the one that could not be written to the disk; 0 for none. */
  readonly refused: () => {
    readonly count: number;
    readonly reason: string;
    readonly revision: number;
  };
}

export interface ReceiverOptions {
  readonly saved: SavedState;
  readonly verify: (signed: Signed) => string;
  /** Takes a revision over; rejects if that fails. */
  readonly install: (update: RevisionMessage) => Promise<void>;
  readonly announce: (report: FollowedReport | LoadNews) => void;
  /** For the followers of this server. */
  readonly forward: (table: Signed) => void;
  readonly alive: () => void;
  /** The number of the revision that is here. */
  readonly revision?: () => number;
  /** Takes the pages of the store. */
  readonly rows?: Pick<StoreFollower, "take" | "isWithheld">;
  /** A new table was published at this time of the cluster. */
  readonly onTime?: (atMs: number) => void;
  readonly onRefused: (reason: string) => void;
  /** Everything is to be sent again: what was refused is accepted now. */
  readonly onReset: () => void;
}

export interface RevisionMessage {
  readonly published: Extract<Published, { kind: "revision" }>;
  readonly signed: Signed;
  readonly files: readonly Uint8Array[];
}

export function createReceiver(options: ReceiverOptions): Receiver {
  const { saved, announce } = options;
  const refusals = createRefusals(options.onRefused);
  const isNewer = createOrder(options, refusals);
  let files: readonly Uint8Array[] = [];
  let last: StateTable["beliefs"] | null = null;
  /** The revision that was sent last: if the cluster is further, its sender was only behind. */
  let offered = 0;
  const isWithheld = createLackTimer(options);

  const takeTable = (signed: Signed, table: StateTable): void => {
    const { generation, beliefs, atMs, storeVersion = 0 } = table;
    const mark = saved.marks().generation;
    const [what, than] = [generation, mark].map(generationText) as [string, string];
    const compare = (): number => compareGenerations(generation, saved.marks().generation);
    if (!isNewer("health", what, than, compare)) return;
    if (atMs !== undefined) options.onTime?.(atMs);
    const unixMs = Date.now();
    saved.keep({ table: signed, tableMs: unixMs });
    // R4. Loads are never still, and may be a minute old.
    if (!sameValue(beliefs, last, "loads")) saved.save();
    last = beliefs;
    saved.mark({ generation });
    const lacksRows = options.rows?.isWithheld(storeVersion) ?? false;
    if (!isWithheld(generation.revision, offered) && !lacksRows) options.alive();
    options.forward(signed);
    const { revision } = generation;
    announce({ kind: "followed", revision, beliefs, unixMs, own: saved.content.own });
    if (table.estimate !== undefined) announce({ kind: "load-news", estimate: table.estimate });
    refusals.clear("health", "signature");
    if (revision > offered) refusals.clear("older");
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
        ({ files } = frame);
        return;
      }
      const wrong = options.verify(frame);
      if (wrong !== "") {
        refusals.add("signature", wrong);
        return;
      }
      const published = decode(frame.payload) as Published;
      if (published.kind === "table") takeTable(frame, published);
      else {
        offered = currentNumber(published.saved);
        void takeRevision({ published, signed: frame, files });
      }
      files = [];
    },
    newerThanNow: () => isNewerThan(saved.marks().generation, options),
    begin: () => announceSaved(options),
  };
}

function announceSaved({ saved, announce, forward }: ReceiverOptions): void {
  const { table, tableMs: unixMs, own } = saved.content;
  if (table === null) return;
  // It was verified when it came; its certificate may have expired since then.
  const { generation, beliefs } = decode(table.payload) as StateTable;
  announce({ kind: "followed", revision: generation.revision, beliefs, unixMs, own });
  forward(table);
}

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
    // A relay of an earlier version passes on no rows, and would be left again.
    const isComplete = hasRows || !published.storeVersion;
    return isComplete && compareGenerations(published.generation, generation) > 0;
  };
}

/** R5: checks whether tables have been of a revision that has not arrived, for too long. */
function createLackTimer({ revision }: ReceiverOptions) {
  let since: number | null = null;
  return (ofTable: number, offered: number): boolean => {
    const isLacking = ofTable > Math.max(offered, revision?.() ?? ofTable);
    since = isLacking ? (since ?? performance.now()) : null;
    return since !== null && performance.now() - since >= LACK_MS;
  };
}

/** The system has refused something, most likely to write to the disk. */
export function isOfSystem(error: unknown): boolean {
  return (error as NodeJS.ErrnoException).errno !== undefined;
}

/** Takes revisions over one after the other; a failure is tried again. */
function createRevisionTaker(
  options: ReceiverOptions,
  refusals: ReturnType<typeof createRefusals>,
  isNewer: ReturnType<typeof createOrder>,
): (message: RevisionMessage) => Promise<void> {
  const { saved } = options;
  /** Of the revision that is being taken over. */
  let installing = 0;
  /** The same from another server, for the case that the one before is gone. */
  let same: RevisionMessage | null = null;
  let again: NodeJS.Timeout | undefined;
  const takeRevision = async (message: RevisionMessage): Promise<void> => {
    const { index } = message.published.saved;
    const last = (): number => Math.max(installing, saved.marks().index);
    if (index === installing) {
      same = message;
      return;
    }
    const than = `change ${last()}`;
    if (!isNewer("configuration", `change ${index}`, than, () => index - last())) return;
    clearTimeout(again);
    installing = index;
    same = null;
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
      if (isOfSystem(error)) refusals.notWritten(currentNumber(message.published.saved));
    }
    // A newer one has come.
    if (installing !== index) return;
    installing = 0;
    if (failure === null) return;
    // No other server can help if it is the disk.
    if (isOfSystem(failure)) again = setTimeout(() => void takeRevision(message), AGAIN_MS).unref();
    else if (same !== null) await takeRevision(same);
  };
  return takeRevision;
}

type About = "health" | "configuration" | "changes" | "signature";
/** The event that ends a refusal: that of an older revision also ends without a newer one. */
type Kind = About | "older";

/** R2: whether a message is newer than what is here; `compare` is below 0 if it is older. */
function createOrder(
  { saved, onReset }: ReceiverOptions,
  refusals: ReturnType<typeof createRefusals>,
) {
  return (about: About, what: string, than: string, compare: () => number): boolean => {
    // Before anything is accepted, which would write the file again.
    if (saved.checkReset()) onReset();
    const order = compare();
    const wayOut = `A server that is behind catches up automatically. Only if the cluster was rebuilt or restored from a backup, remove ${saved.marksFile}`;
    const kind = about === "configuration" ? "older" : about;
    if (order < 0) refusals.add(about, `${what} ${IS_OLDER} ${than}. ${wayOut}`, kind);
    else if (kind === "older") refusals.clear(kind);
    return order > 0;
  };
}

/** Counts what is refused, and has the reason of the last refusal while that goes on. */
function createRefusals(onRefused: (reason: string) => void) {
  let count = 0;
  let revision = 0;
  const reasons = new Map<Kind, string>();
  return {
    add(about: About, why: string, kind: Kind = about): void {
      count += 1;
      const reason = `${about}: ${why}`;
      // Such messages may come every second, and are worth one line.
      if (!reasons.delete(kind)) onRefused(reason);
      reasons.set(kind, reason);
    },
    clear(...kinds: readonly Kind[]): void {
      for (const kind of kinds) reasons.delete(kind);
    },
    notWritten(number: number): void {
      revision = number;
    },
    state: () => ({ count, reason: [...reasons.values()].at(-1) ?? "", revision }),
  };
}
