// SPDX-License-Identifier: Apache-2.0
/**
 * Carries out a move of a staged rollout (rollout.ts), which a server has decided or an operator
 * has requested. A move to all clients is reviewed first.
 */

import { listText } from "../../base/common/list-text.ts";
import type { Log } from "../../runtime/telemetry/log.ts";
import type { RolloutMoved } from "../../runtime/threads/cluster-messages.ts";
import { type ClusterState, type RolledOut, stagedRevision } from "../../state/revision/changes.ts";
import type { MoveRequest, PromotionDocument } from "../../state/revision/documents.ts";
import { describeRolloutState, nextStage, type RolloutMove } from "../../state/revision/rollout.ts";
import { describeLastRollout } from "./rollout-document.ts";
import type { ServerStatus } from "./status.ts";

/** The most refusals of a review that are quoted in a reason. */
const REFUSALS_MAX = 3;

export interface RolloutOptions {
  readonly name: string;
  readonly state: Pick<ClusterState, "revisions">;
  readonly log: Log;
  /** Milliseconds, of a monotonic clock. */
  readonly now: () => number;
  /** The status of each other reachable server, by name. */
  readonly statuses: () => ReadonlyMap<string, ServerStatus>;
  /** Whether this server is to decide now. */
  readonly decides: () => boolean;
  /**
   * Resolves when this server has applied everything that was committed before; rejects if that
   * cannot be confirmed.
   */
  readonly confirmed: () => Promise<unknown>;
  /** Resolves when the move is committed; with false if another move came first. */
  readonly submit: (move: RolloutMove) => Promise<boolean>;
  /** Checks whether giving the staged revision to all clients would do harm. */
  readonly review: () => Promise<PromotionDocument>;
  readonly notify: (moved: RolloutMoved) => void;
}

export type MoveDecision = Pick<RolloutMove, "percent" | "reason">;

const NO_FINDINGS: PromotionDocument = { warnings: [], refusals: [] };

const describeRefusals = (refusals: readonly string[]): string =>
  `it would do harm: ${listText(refusals, REFUSALS_MAX, "; ")}`;

/**
 * Carries out a move that this server has decided. A promotion to 100 % is reviewed first, and
 * becomes a withdrawal if the review refuses it. `readLatestDecision` is checked again afterwards,
 * since a guard may begin to fail during a review.
 */
export async function moveByServer(
  { review, submit, log }: RolloutOptions,
  { number, rollout }: RolledOut,
  decided: MoveDecision,
  readLatestDecision: () => MoveDecision | null,
): Promise<void> {
  const { warnings, refusals } = decided.percent === 100 ? await review() : NO_FINDINGS;
  if (readLatestDecision()?.percent !== decided.percent) return;

  const move = refusals.length > 0 ? { percent: 0, reason: describeRefusals(refusals) } : decided;
  // An empty author means that no operator has made the move.
  const origin = { author: "", atMs: Date.now() };
  const isMade = await submit({ revision: number, step: rollout.step, ...move, ...origin });
  if (isMade && warnings.length > 0)
    log.warn({ warnings }, `the review of revision ${number} has warnings`);
}

/** Carries out a move that an operator has requested, and returns the warnings of its review. */
export async function moveByOperator(
  { state, confirmed, review, submit }: RolloutOptions,
  request: MoveRequest,
): Promise<readonly string[]> {
  await confirmed();
  const revision = stagedRevision(state);
  if (revision === null) {
    throw new Error(`no revision is being rolled out${describeLastRollout(state.revisions, ": ")}`);
  }

  const { number, rollout } = revision;
  const percent = resolvePercent(revision, request);
  const { warnings, refusals } = percent === 100 ? await review() : NO_FINDINGS;
  if (refusals.length > 0 && !request.force) {
    throw new Error(
      `revision ${number} stays at ${rollout.percent} % unless you use --force (API: "force": true), because ${describeRefusals(refusals)}`,
    );
  }

  const origin = { author: request.author, reason: request.reason, atMs: Date.now() };
  if (await submit({ revision: number, step: rollout.step, percent, ...origin })) return warnings;
  throw new Error(
    `nothing was changed, because another change came first${describeLastRollout(state.revisions, ": ")}`,
  );
}

/**
 * Returns the percentage that the request asks for. Throws if the request does not fit the current
 * stage.
 */
function resolvePercent(
  { number, rollout }: RolledOut,
  { percent, after, revision }: MoveRequest,
): number {
  const { percent: current } = rollout;
  // `revision` and `after` are what the operator expects: the number of the revision, and its
  // current percentage. Each may be null, because the encoding turns undefined into null.
  if ((revision ?? number) !== number) {
    throw new Error(`revision ${number} is being rolled out, not ${revision}: nothing was changed`);
  }
  if ((after ?? current) !== current) {
    throw new Error(
      `${describeRolloutState(number, current)}, not ${after} %: nothing was changed`,
    );
  }

  // Without a percentage the next stage begins. 0 withdraws the revision.
  const wanted = percent ?? nextStage(rollout) ?? 100;
  if (wanted === 0 || (wanted > current && wanted <= 100)) return wanted;
  throw new Error(
    `${current} % of the clients have revision ${number} already: give a higher percentage`,
  );
}
