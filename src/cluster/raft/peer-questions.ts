// SPDX-License-Identifier: Apache-2.0
/** The requests between servers of a cluster, in addition to Raft messages. */

import { setTimeout as pause } from "node:timers/promises";
import { decode } from "@msgpack/msgpack";
import { serverOf } from "../../state/raft/members.ts";
import type { Entry } from "../../state/raft/types.ts";
import { type Command, type SavedCluster, savedOf } from "../../state/revision/changes.ts";
import type { AbsentFollower, FollowerStatus } from "../../state/revision/followers.ts";
import type { StateTable } from "../follow/frames.ts";
import type { RaftVault } from "../keys/raft-vault.ts";
import type { VaultQuestion } from "../keys/vault.ts";
import type { LoadNote } from "../load/notes.ts";
import type { StoreQuestion } from "../store/raft-seeker.ts";
import type { BranchSurvey } from "../survey/messages.ts";
import type { AskBulk, BulkQuestion } from "../thread/bulk.ts";
import { type ClusterView, type DatedVantage, isOutsider, troubleOf } from "../thread/status.ts";
import type { Store } from "../thread/store.ts";
import type { VantageBoard } from "../thread/vantages.ts";
import type { Driver } from "./driver.ts";
import type { Gather } from "./gather.ts";
import { PIECE_SIZE } from "./install.ts";
import { type BatchPart, needsParts, sendInParts, type TakePart } from "./large-batches.ts";
import type { Leadership } from "./submit.ts";

/** The longest that a read waits until this server has what the leader has. Milliseconds. */
const CATCH_UP_MS = 5000;

export type PeerQuestion =
  | StoreQuestion
  | VaultQuestion
  | BulkQuestion
  | BranchSurvey
  | BatchPart
  | { readonly kind: "status" }
  /** `base`: see `propose`. Earlier versions ignore it. */
  | {
      readonly kind: "propose";
      readonly data: readonly Uint8Array[];
      readonly base?: number | null;
      /** It may wait for others (gather.ts). */
      readonly isBatch?: boolean;
    }
  | { readonly kind: "time" }
  | { readonly kind: "read" }
  | { readonly kind: "vantage"; readonly report: DatedVantage }
  | { readonly kind: "load"; readonly note: LoadNote }
  | { readonly kind: "state" }
  /** The leader's view of endpoints; for the followers of the server that gets it. */
  | { readonly kind: "table"; readonly table: StateTable }
  /** Those that follow that server. */
  | { readonly kind: "subscribers" }
  /** Those that have followed it lately. */
  | { readonly kind: "absent-subscribers" }
  | { readonly kind: "piece"; readonly digest: string; readonly at: number };

export type AskPeer = (to: string, question: PeerQuestion) => Promise<unknown>;

/** The parts that answer questions of other servers. */
export interface Answering {
  readonly driver: Driver;
  readonly gather: Gather;
  readonly takePart: TakePart;
  readonly store: Store;
  readonly vantages: VantageBoard;
  readonly vault: RaftVault;
  readonly view: () => ClusterView;
  readonly own: () => ClusterView["own"];
  readonly replica: { answer(from: string, question: StoreQuestion): Promise<unknown> };
  readonly bulk: AskBulk;
  readonly surveys: { branch(survey: BranchSurvey): Promise<Uint8Array> };
  readonly onLoadNote: (from: string, note: unknown) => void;
  readonly publishing: {
    take(table: StateTable): void;
    followers(): readonly FollowerStatus[];
    absent(): readonly AbsentFollower[];
  };
}

/** How changes reach the leader, which may be this server. */
export function leadershipOf(
  name: string,
  { driver, gather }: Pick<Answering, "driver" | "gather">,
  ask: AskPeer,
  view: () => ClusterView,
): Leadership {
  const read: Leadership["read"] = async (leader) => {
    const asked = leader === name ? driver.readIndex() : ask(leader, { kind: "read" });
    const index = await asked.catch(() => null);
    return typeof index === "number" ? index : null;
  };
  return {
    read,
    leader() {
      const now = view();
      const isOut = driver.raft.leader === "" || isOutsider(now) || now.diskTrouble;
      return isOut ? "" : serverOf(driver.raft.leader);
    },
    trouble: () => troubleOf(view()),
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
      const isThere = driver.appliedUpTo(index).then(() => true);
      return Promise.race([isThere, pause(CATCH_UP_MS, false)]);
    },
  };
}

/**
 * Refuses entries that must directly follow the state with the index `base`, if they might not. The leader
 * decides this, and not the entry: servers of earlier versions would apply it in any case.
 */
function propose(
  driver: Driver,
  index: number,
  data: readonly Uint8Array[],
  base: number | null = null,
): boolean {
  const mayChange = (entry: Entry): boolean =>
    entry.index > driver.applied() &&
    entry.kind === "data" &&
    (decode(entry.data) as Command).kind !== "part";
  if (base !== null && (base !== index || driver.raft.log.entries.some(mayChange))) return false;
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
    case "subscribers":
      return publishing.followers();
    case "absent-subscribers":
      return publishing.absent();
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
      return savedOf(store.state) satisfies SavedCluster;
    case "piece":
      return store.piece(question.digest, question.at, PIECE_SIZE);
  }
}
