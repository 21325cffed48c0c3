// SPDX-License-Identifier: Apache-2.0
/**
 * The requests that the servers of a Raft cluster send each other besides Raft messages: their
 * types, the handler that answers them (`answerPeer`), and the forwarding of proposals and reads to
 * the leader (`createLeadership`).
 */

import { withTimeout } from "../../base/system/timeout.ts";
import { serverOf } from "../../state/raft/members.ts";
import type { Entry } from "../../state/raft/types.ts";
import { type SavedCluster, toSavedCluster } from "../../state/revision/changes.ts";
import type { AbsentFollower, FollowerStatus } from "../../state/revision/followers.ts";
import type { StateTable } from "../follow/frames.ts";
import type { RaftVault } from "../keys/raft-vault.ts";
import type { VaultQuestion } from "../keys/vault.ts";
import type { LoadNote } from "../load/notes.ts";
import { decodeCommand } from "../store/raft-entries.ts";
import type { StoreQuestion } from "../store/raft-seeker.ts";
import type { BranchSurvey } from "../survey/messages.ts";
import type { AskBulk, BulkQuestion } from "../thread/bulk.ts";
import {
  type ClusterView,
  type DatedVantage,
  describeClusterTrouble,
  isOutsider,
} from "../thread/status.ts";
import type { Store } from "../thread/store.ts";
import type { VantageBoard } from "../thread/vantages.ts";
import type { Driver } from "./driver.ts";
import type { Gather } from "./gather.ts";
import { PIECE_SIZE } from "./install.ts";
import { type BatchPart, needsParts, sendInParts, type TakePart } from "./large-batches.ts";
import type { Leadership } from "./submit.ts";

/** How long a read waits until this server has applied what the leader has committed. */
const CATCH_UP_MS = 5000;

export type PeerQuestion =
  | StoreQuestion
  | VaultQuestion
  | BulkQuestion
  | BranchSurvey
  | BatchPart
  | { readonly kind: "status" }
  /** For `base`, see the function `propose`. */
  | {
      readonly kind: "propose";
      readonly data: readonly Uint8Array[];
      readonly base?: number | null;
      /** Set for a batch of the store, which the leader may combine with others (gather.ts). */
      readonly isBatch?: boolean;
    }
  /** Asks for the receiver's clock. */
  | { readonly kind: "time" }
  /** Asks the leader for the index that a read must wait for. */
  | { readonly kind: "read" }
  /** The sender's probe results. */
  | { readonly kind: "vantage"; readonly report: DatedVantage }
  | { readonly kind: "load"; readonly note: LoadNote }
  /** Asks for the saved state, to install it as a snapshot. */
  | { readonly kind: "state" }
  /** The leader's health table, which the receiver forwards to its followers. */
  | { readonly kind: "table"; readonly table: StateTable }
  /** Asks for the receiver's `FollowerLists`. */
  | { readonly kind: "followers" }
  /** Asks for the piece of a revision's file that begins at the offset `at`. */
  | { readonly kind: "piece"; readonly digest: string; readonly at: number };

export type AskPeer = (to: string, question: PeerQuestion) => Promise<unknown>;

export interface Answering {
  readonly driver: Driver;
  readonly gather: Gather;
  /** Collects the parts of a batch that is too large for one request. */
  readonly takePart: TakePart;
  readonly store: Store;
  /** The probe results of all servers. */
  readonly vantages: VantageBoard;
  readonly vault: RaftVault;
  readonly view: () => ClusterView;
  /** The status of this server. */
  readonly own: () => ClusterView["own"];
  readonly replica: { answer(from: string, question: StoreQuestion): Promise<unknown> };
  /** Provides signed zones, databases and copies of secondary zones. */
  readonly bulk: AskBulk;
  readonly surveys: { branch(survey: BranchSurvey): Promise<Uint8Array> };
  readonly onLoadNote: (from: string, note: unknown) => void;
  readonly publishing: {
    take(table: StateTable): void;
    followers(): readonly FollowerStatus[];
    absent(): readonly AbsentFollower[];
  };
}

/** Routes proposals and reads to the leader, which may be this server. */
export function createLeadership(
  name: string,
  { driver, gather }: Pick<Answering, "driver" | "gather">,
  ask: AskPeer,
  view: () => ClusterView,
): Leadership {
  const read: Leadership["read"] = async (leader) => {
    const request = leader === name ? driver.readIndex() : ask(leader, { kind: "read" });
    const index = await request.catch(() => null);
    return typeof index === "number" ? index : null;
  };

  return {
    read,
    leader() {
      const current = view();
      // No leader is known, most servers have another history than this one, or its disk accepts no
      // writes.
      const isCutOff = driver.raft.leader === "" || isOutsider(current) || current.diskTrouble;
      return isCutOff ? "" : serverOf(driver.raft.leader);
    },
    trouble: () => describeClusterTrouble(view()),
    state: () => view().state,
    propose: async (leader, data, base) =>
      leader === name
        ? propose(driver, view().state.index, data, base)
        : (await ask(leader, { kind: "propose", data, base: base ?? null })) === true,
    async proposeBatch(leader, data) {
      if (leader === name) return gather(data);
      if (needsParts(data)) return sendInParts(data, (part) => ask(leader, part));
      return (await ask(leader, { kind: "propose", data, base: null, isBatch: true })) === true;
    },
    async catchUp(leader) {
      const index = await read(leader);
      if (index === null) return false;
      const applied = driver.appliedUpTo(index).then(() => true);
      return (await withTimeout(applied, CATCH_UP_MS)) ?? false;
    },
  };
}

/**
 * Proposes entries on the leader. With `base`, they must directly follow the state with that index,
 * and are refused if another change may come between.
 */
function propose(
  driver: Driver,
  stateIndex: number,
  data: readonly Uint8Array[],
  base: number | null = null,
): boolean {
  // A command that is not applied yet may still change the state, unless it only carries file data.
  const mayChange = (entry: Entry): boolean => {
    const command = entry.index > driver.applied() ? decodeCommand(entry) : null;
    return command !== null && command.kind !== "part";
  };

  if (base !== null && (base !== stateIndex || driver.raft.log.entries.some(mayChange)))
    return false;
  return driver.propose(data);
}

export async function answerPeer(
  from: string,
  question: PeerQuestion,
  {
    driver,
    gather,
    takePart,
    store,
    vantages,
    view,
    own,
    publishing,
    replica,
    vault,
    bulk,
    surveys,
    onLoadNote,
  }: Answering,
): Promise<unknown> {
  switch (question.kind) {
    case "table":
      if (!view().foreign.includes(from)) publishing.take(question.table);
      return null;
    case "store-file":
    case "store-page":
    case "store-report":
      return replica.answer(from, question);
    case "vault":
      return vault.answer(from, question);
    case "zone-offers":
    case "zone-pieces":
    case "zone-basis":
    case "database":
    case "secondary-copy":
      return bulk(question);
    case "branch-survey":
      return surveys.branch(question);
    case "followers":
      return { present: publishing.followers(), absent: publishing.absent() };
    case "vantage":
      vantages.take(from, question.report);
      return null;
    case "load":
      if (!view().foreign.includes(from)) onLoadNote(from, question.note);
      return null;
    case "status":
      return own();
    case "propose":
      if (question.isBatch) return gather(question.data);
      return propose(driver, store.state.index, question.data, question.base);
    case "batch-part":
      return takePart(question);
    case "time":
      return Date.now();
    case "read":
      return driver.readIndex();
    case "state":
      return toSavedCluster(store.state) satisfies SavedCluster;
    case "piece":
      return store.piece(question.digest, question.at, PIECE_SIZE);
  }
}
