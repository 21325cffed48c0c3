// SPDX-License-Identifier: Apache-2.0
/**
 * Runs the staged rollout of a revision, which gives it to a growing share of clients. Each server
 * reports how the revision does there. One server decides, and "moves" the rollout: to the next
 * stage, or to 0 %, which withdraws the revision (src/state/revision/rollout-progress.ts).
 *
 * With Raft, the leader decides. With etcd, the first live server by name does. Two that decide at
 * the same time do no harm (O2 of src/state/revision/rollout.ts).
 */
import type { ClusterReport } from "../../runtime/threads/cluster-messages.ts";
import { type ClusterState, type RolledOut, stagedRevision } from "../../state/revision/changes.ts";
import type { MoveRequest, RolloutDocument } from "../../state/revision/documents.ts";
import type { Rollout } from "../../state/revision/rollout.ts";
import type { StageFigures } from "../../state/revision/rollout-guard.ts";
import {
  decideStage,
  type StageServer,
  type StageStatus,
  type StageWatch,
} from "../../state/revision/rollout-progress.ts";
import { describeRollout } from "./rollout-document.ts";
import {
  type MoveDecision,
  moveByOperator,
  moveByServer,
  type RolloutOptions,
} from "./rollout-moves.ts";

/**
 * The most time that one poll adds to a stage, so that time in which the machine slept does not
 * count.
 */
const ELAPSED_MS_MAX = 2000;
/** The pause before a failed move is retried. */
const RETRY_MS = 5000;

export interface RolloutService {
  /** The state of the rollout on this server, for its status; null without a rollout. */
  own(): StageStatus | null;
  /** Takes a report from the control thread. */
  take(update: Extract<ClusterReport, { readonly kind: "stage-loaded" | "stage-figures" }>): void;
  /**
   * Records that this server no longer serves the revision, although its state does not have the
   * withdrawal yet.
   */
  unload(): void;
  /** Call this often. */
  poll(): void;
  /** `trouble` is why no change can be made at the moment, or "". */
  document(trouble: string): RolloutDocument;
  /**
   * Advances the rollout, or withdraws the revision, for an operator. Throws the reason if that is
   * not possible.
   */
  move(request: MoveRequest): Promise<RolloutDocument>;
  /** How many revisions were withdrawn since the start of this thread. */
  withdrawn(): number;
}

export function createRolloutService(options: RolloutOptions): RolloutService {
  const { name, state, log, now } = options;
  const ownStage = createOwnStage(state);
  const announcer = createMoveAnnouncer(state, options);
  // What `decideStage` carries from one poll to the next; null while this server does not decide.
  let watch: StageWatch | null = null;
  let latestDecision: MoveDecision | null = null;
  let lastAttempt: MoveDecision | null = null;
  let polledAt = now();
  // No move starts before this time. It is infinite while one is running.
  let busyUntil = Number.NEGATIVE_INFINITY;
  /** Why the last move failed; it is logged once. */
  let trouble = "";

  const listServers = (): readonly StageServer[] => {
    const others = [...options.statuses()].map(([server, { stage = null }]) => ({
      name: server,
      stage,
    }));
    return [{ name, stage: ownStage.status() }, ...others].sort((a, b) =>
      a.name < b.name ? -1 : 1,
    );
  };

  const startMove = (revision: RolledOut, move: MoveDecision): void => {
    const { number } = revision;
    lastAttempt = move;
    busyUntil = Number.POSITIVE_INFINITY;
    // The callback gives null if this server has stopped deciding meanwhile, which cancels the
    // move.
    moveByServer(options, revision, move, () => (watch === null ? null : latestDecision)).then(
      () => {
        busyUntil = Number.NEGATIVE_INFINITY;
        trouble = "";
      },
      ({ message }: Error) => {
        busyUntil = now() + RETRY_MS;
        if (message !== trouble) log.warn(`the rollout of revision ${number} waits: ${message}`);
        trouble = message;
      },
    );
  };

  return {
    own: ownStage.status,
    take: ownStage.take,
    unload: ownStage.unload,
    poll() {
      const elapsedMs = Math.min(ELAPSED_MS_MAX, now() - polledAt);
      polledAt = now();
      announcer.poll();
      ownStage.poll(elapsedMs);

      const revision = stagedRevision(state);
      if (revision === null || !options.decides()) {
        watch = null;
        return;
      }

      const decision = decideStage(revision, listServers(), watch, elapsedMs);
      [watch, latestDecision] = [decision.watch, decision.move];
      // A withdrawal does not wait for the review of a promotion.
      const isUrgent = latestDecision?.percent === 0 && lastAttempt?.percent === 100;
      if (latestDecision !== null && (isUrgent || now() >= busyUntil))
        startMove(revision, latestDecision);
    },
    document: (trouble) => describeRollout(state.revisions, listServers(), trouble),
    async move(request) {
      const warnings = await moveByOperator(options, request);
      return {
        ...describeRollout(state.revisions, listServers()),
        ...(warnings.length > 0 && { warnings }),
      };
    },
    withdrawn: announcer.withdrawn,
  };
}

function createOwnStage(state: Pick<ClusterState, "revisions">) {
  let loaded: Extract<ClusterReport, { readonly kind: "stage-loaded" }> | null = null;
  let figures: StageFigures | null = null;
  /**
   * How long the current stage has been served. `step` counts the moves of a rollout. It includes
   * the revision, because each rollout begins with the same `step`.
   */
  let held = { revision: 0, step: 0, ms: 0 };

  const readHeldMs = ({ number, rollout }: RolledOut): number =>
    held.revision === number && held.step === rollout.step ? held.ms : 0;
  const servedPercent = (): number => (loaded?.inForce ? Math.round(loaded.share * 100) : 0);

  /** The status of a withdrawn revision that is still in the table; null if there is none. */
  const findLingeringStatus = (): StageStatus | null => {
    const percent = servedPercent();
    if (loaded === null || percent === 0) return null;

    const { revision } = loaded;
    const { rollout } = state.revisions.findLast(({ number }) => number === revision) ?? {};
    if (rollout?.percent !== 0) return null;
    return { revision, percent, isRefused: false, reasons: [], heldMs: 0, figures: null };
  };

  return {
    take(update: Parameters<RolloutService["take"]>[0]): void {
      if (update.kind === "stage-figures") ({ figures } = update);
      else loaded = update;
    },
    unload(): void {
      loaded = null;
    },
    poll(elapsedMs: number): void {
      const revision = stagedRevision(state);
      if (revision === null) {
        figures = null;
        return;
      }

      const { number, rollout } = revision;
      const { step, percent } = rollout;
      if (held.revision !== number) figures = null;
      const isSameStage = held.revision === number && held.step === step;
      // Time counts only while this server really serves the stage's share of clients.
      const isServed = loaded?.revision === number && servedPercent() === percent;
      held = {
        revision: number,
        step,
        ms: readHeldMs(revision) + (isSameStage && isServed ? elapsedMs : 0),
      };
    },
    status(): StageStatus | null {
      const revision = stagedRevision(state);
      if (revision === null) return findLingeringStatus();
      if (loaded?.revision !== revision.number) return null;

      const { inForce, reasons, policies } = loaded;
      // Losses count as a refusal, which ends the rollout at once.
      const losses = revision.rollout.limits.allowsLoss ? [] : (loaded.losses ?? []);
      const percent = servedPercent();
      return {
        revision: revision.number,
        percent,
        isRefused: !inForce || losses.length > 0,
        reasons: [...reasons, ...losses],
        policies,
        heldMs: readHeldMs(revision),
        figures,
      };
    },
  };
}

/** Logs and announces each move of a rollout, including those that other servers have made. */
function createMoveAnnouncer(
  state: Pick<ClusterState, "revisions">,
  { log, notify }: Pick<RolloutOptions, "log" | "notify">,
) {
  const startedAtMs = Date.now();
  const readRollouts = (): ReadonlyMap<number, Rollout> =>
    new Map(state.revisions.flatMap(({ number, rollout }) => (rollout ? [[number, rollout]] : [])));
  let seen = readRollouts();
  let withdrawn = 0;

  const announce = (revision: number, from: number, rollout: Rollout): void => {
    const { percent } = rollout;
    const reason = describeMoveReason(rollout);
    notify({ kind: "rollout-moved", revision, from, to: percent, reason });

    const fields = reason === "" ? {} : { reason };
    if (percent > 0) log.info(fields, `revision ${revision} goes to ${percent} % of clients`);
    else {
      withdrawn += 1;
      log.warn(fields, `revision ${revision} was withdrawn`);
    }
  };

  return {
    withdrawn: () => withdrawn,
    poll(): void {
      // Between two polls one rollout may end and others begin.
      const current = readRollouts();
      const latest = Math.max(...current.keys());
      for (const [number, rollout] of current) {
        const previous = seen.get(number);
        // A server that catches up also gets rollouts that had ended before its start.
        const isHistory = !previous && number < latest && rollout.movedAtMs < startedAtMs;
        if (previous?.step === rollout.step || isHistory) continue;
        announce(number, previous?.percent ?? 0, rollout);
      }
      seen = current;
    },
  };
}

function describeMoveReason({ movedBy, why }: Rollout): string {
  return [movedBy === "" ? "" : `by ${movedBy}`, why].filter((part) => part !== "").join(": ");
}
