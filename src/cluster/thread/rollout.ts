// SPDX-License-Identifier: Apache-2.0
/**
 * Rolls a revision out in stages: reports what this server makes of it, and moves it on or withdraws
 * it if this is the server that decides (src/state/revision/rollout-progress.ts).
 *
 * With the servers' own log the leader decides. With an etcd it is the first server by name that is
 * there. Two that decide at the same time do no harm (O2 of src/state/revision/rollout.ts).
 */
import { listText } from "../../base/common/list-text.ts";
import type { Log } from "../../runtime/telemetry/log.ts";
import type { ClusterReport, RolloutMoved } from "../../runtime/threads/messages.ts";
import { type ClusterState, type RolledOut, stagedRevision } from "../../state/revision/changes.ts";
import type {
  MoveRequest,
  PromotionDocument,
  RolloutDocument,
} from "../../state/revision/documents.ts";
import type { Revision } from "../../state/revision/revision.ts";
import {
  isRunning,
  nextStage,
  placeText,
  type Rollout,
  type RolloutMove,
} from "../../state/revision/rollout.ts";
import type { StageFigures } from "../../state/revision/rollout-guard.ts";
import {
  decideStage,
  guardsOf,
  lateWithdrawals,
  leftMs,
  obstacles,
  type StageServer,
  type StageStatus,
  type StageWatch,
} from "../../state/revision/rollout-progress.ts";
import type { ServerStatus } from "./status.ts";

/** Time without a poll, because the machine slept, is no time of a stage. */
const ELAPSED_MS_MAX = 2000;
/** Until a move that failed is tried again. Milliseconds. */
const RETRY_MS = 5000;
/** Refusals of a review that a reason names. */
const REFUSALS_MAX = 3;

export interface RolloutService {
  /** For the status of this server; null without a rollout. */
  own(): StageStatus | null;
  /** A report of the control thread. */
  take(update: Extract<ClusterReport, { readonly kind: "stage-loaded" | "stage-figures" }>): void;
  /** This server serves the revision no more, although its state does not have the withdrawal yet. */
  unload(): void;
  /** To be called often. */
  poll(): void;
  /** `trouble`: why nothing can be changed now; "" if changes are taken. */
  document(trouble: string): RolloutDocument;
  /** Moves the rollout on, or withdraws the revision; throws with the reason if that cannot be. */
  move(request: MoveRequest): Promise<RolloutDocument>;
  /** How many revisions were withdrawn since the start of this thread. */
  withdrawn(): number;
}

export interface RolloutOptions {
  readonly name: string;
  readonly state: Pick<ClusterState, "revisions">;
  readonly log: Log;
  /** Milliseconds, of a monotonic clock. */
  readonly now: () => number;
  /** Of the others that can be reached. */
  readonly statuses: () => ReadonlyMap<string, ServerStatus>;
  /** Whether this server is to decide now. */
  readonly decides: () => boolean;
  /** Resolves when this server has everything that was agreed on before; rejects if that cannot be confirmed. */
  readonly confirmed: () => Promise<unknown>;
  /** Resolves when a majority has the move; false if another one was faster. */
  readonly submit: (move: RolloutMove) => Promise<boolean>;
  readonly review: () => Promise<PromotionDocument>;
  readonly notify: (moved: RolloutMoved) => void;
}

export function createRolloutService(options: RolloutOptions): RolloutService {
  const { name, state, log, now } = options;
  const own = createOwnStage(state);
  const notice = createNotice(state, options);
  let watch: StageWatch | null = null;
  let wanted: Decided | null = null;
  let tried: Decided | null = null;
  let polledAt = now();
  let busyUntil = Number.NEGATIVE_INFINITY;
  /** Why the last move failed; it is logged once. */
  let trouble = "";

  const servers = (): readonly StageServer[] => {
    const others = [...options.statuses()].map(([of, { stage = null }]) => ({ name: of, stage }));
    return [{ name, stage: own.status() }, ...others].sort((a, b) => (a.name < b.name ? -1 : 1));
  };
  const carryOut = (revision: RolledOut, move: Decided): void => {
    const { number } = revision;
    tried = move;
    busyUntil = Number.POSITIVE_INFINITY;
    moveByServer(options, revision, move, () => (watch === null ? null : wanted)).then(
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
    own: own.status,
    take: own.take,
    unload: own.unload,
    poll() {
      const elapsedMs = Math.min(ELAPSED_MS_MAX, now() - polledAt);
      polledAt = now();
      notice.poll();
      own.poll(elapsedMs);
      const revision = stagedRevision(state);
      if (revision === null || !options.decides()) {
        watch = null;
        return;
      }
      const decision = decideStage(revision, servers(), watch, elapsedMs);
      [watch, wanted] = [decision.watch, decision.move];
      // A withdrawal does not wait for the review of a promotion.
      const isUrgent = wanted?.percent === 0 && tried?.percent === 100;
      if (wanted !== null && (isUrgent || now() >= busyUntil)) carryOut(revision, wanted);
    },
    document: (trouble) => documentOf(state.revisions, servers(), trouble),
    async move(request) {
      const warnings = await moveByOperator(options, request);
      return {
        ...documentOf(state.revisions, servers()),
        ...(warnings.length > 0 && { warnings }),
      };
    },
    withdrawn: notice.withdrawn,
  };
}

type Decided = Pick<RolloutMove, "percent" | "reason">;

const NO_FINDINGS: PromotionDocument = { warnings: [], refusals: [] };

const refusalText = (refusals: readonly string[]): string =>
  `it would do harm: ${listText(refusals, REFUSALS_MAX, "; ")}`;

/** `wanted`: the latest decision, since a guard may begin to fail during a review. */
async function moveByServer(
  { review, submit, log }: RolloutOptions,
  { number, rollout }: RolledOut,
  decided: Decided,
  wanted: () => Decided | null,
): Promise<void> {
  const { warnings, refusals } = decided.percent === 100 ? await review() : NO_FINDINGS;
  if (wanted()?.percent !== decided.percent) return;
  const move = refusals.length > 0 ? { percent: 0, reason: refusalText(refusals) } : decided;
  const origin = { author: "", atMs: Date.now() };
  const isMade = await submit({ revision: number, step: rollout.step, ...move, ...origin });
  if (isMade && warnings.length > 0)
    log.warn({ warnings }, `the review of revision ${number} has warnings`);
}

/** Gives the warnings of its review. */
async function moveByOperator(
  { state, confirmed, review, submit }: RolloutOptions,
  request: MoveRequest,
): Promise<readonly string[]> {
  await confirmed();
  const revision = stagedRevision(state);
  if (revision === null) {
    throw new Error(`no revision is being rolled out${placeOf(state.revisions, ": ")}`);
  }
  const { number, rollout } = revision;
  const percent = wantedPercent(revision, request);
  const { warnings, refusals } = percent === 100 ? await review() : NO_FINDINGS;
  if (refusals.length > 0 && !request.force) {
    throw new Error(
      `revision ${number} stays at ${rollout.percent} % unless you use --force (API: "force": true), because ${refusalText(refusals)}`,
    );
  }
  const origin = { author: request.author, reason: request.reason, atMs: Date.now() };
  if (await submit({ revision: number, step: rollout.step, percent, ...origin })) return warnings;
  throw new Error(
    `nothing was changed, because another change came first${placeOf(state.revisions, ": ")}`,
  );
}

/** Throws if the request does not fit the present stage. */
function wantedPercent(
  { number, rollout }: RolledOut,
  { percent, after, revision }: MoveRequest,
): number {
  const { percent: now } = rollout;
  // An undefined value arrives as null.
  if ((revision ?? number) !== number) {
    throw new Error(`revision ${number} is being rolled out, not ${revision}: nothing was changed`);
  }
  if ((after ?? now) !== now) {
    throw new Error(`${placeText(number, now)}, not ${after} %: nothing was changed`);
  }
  const wanted = percent ?? nextStage(rollout) ?? 100;
  if (wanted === 0 || (wanted > now && wanted <= 100)) return wanted;
  throw new Error(
    `${now} % of the clients have revision ${number} already: give a higher percentage`,
  );
}

/** The status of the revision on this server. */
function createOwnStage(state: Pick<ClusterState, "revisions">) {
  let loaded: Extract<ClusterReport, { readonly kind: "stage-loaded" }> | null = null;
  let figures: StageFigures | null = null;
  /** `step` alone does not tell rollouts apart: each begins with the same one. */
  let held = { revision: 0, step: 0, ms: 0 };
  const heldFor = ({ number, rollout }: RolledOut): number =>
    held.revision === number && held.step === rollout.step ? held.ms : 0;
  const servedPercent = (): number => (loaded?.inForce ? Math.round(loaded.share * 100) : 0);
  /** Of a withdrawn revision that is still in the table. */
  const lingering = (): StageStatus | null => {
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
      const isBegun = held.revision === number && held.step === step;
      const isServed = loaded?.revision === number && servedPercent() === percent;
      held = {
        revision: number,
        step,
        ms: heldFor(revision) + (isBegun && isServed ? elapsedMs : 0),
      };
    },
    status(): StageStatus | null {
      const revision = stagedRevision(state);
      if (revision === null) return lingering();
      if (loaded?.revision !== revision.number) return null;
      const { inForce, reasons, policies } = loaded;
      // As a refusal, a loss ends the rollout at once, also if a server of an older release decides.
      const losses = revision.rollout.limits.allowsLoss ? [] : (loaded.losses ?? []);
      const percent = servedPercent();
      return {
        revision: revision.number,
        percent,
        isRefused: !inForce || losses.length > 0,
        reasons: [...reasons, ...losses],
        policies,
        heldMs: heldFor(revision),
        figures,
      };
    },
  };
}

/** Notices where each rollout has moved, also by moves of other servers. */
function createNotice(
  state: Pick<ClusterState, "revisions">,
  { log, notify }: Pick<RolloutOptions, "log" | "notify">,
) {
  const startedAtMs = Date.now();
  const rollouts = (): ReadonlyMap<number, Rollout> =>
    new Map(state.revisions.flatMap(({ number, rollout }) => (rollout ? [[number, rollout]] : [])));
  let seen = rollouts();
  let withdrawn = 0;
  const announce = (revision: number, from: number, rollout: Rollout): void => {
    const { percent } = rollout;
    const reason = reasonOf(rollout);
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
      const present = rollouts();
      const latest = Math.max(...present.keys());
      for (const [number, rollout] of present) {
        const before = seen.get(number);
        // A server that catches up also gets rollouts that had ended before its start.
        const isHistory = !before && number < latest && rollout.movedAtMs < startedAtMs;
        if (before?.step === rollout.step || isHistory) continue;
        announce(number, before?.percent ?? 0, rollout);
      }
      seen = present;
    },
  };
}

function reasonOf({ movedBy, why }: Rollout): string {
  return [movedBy === "" ? "" : `by ${movedBy}`, why].filter((one) => one !== "").join(": ");
}

/** Of the last rollout; "" if there was none. */
function placeOf(revisions: readonly Revision[], before: string): string {
  const last = revisions.findLast(({ rollout }) => rollout !== undefined);
  return last?.rollout === undefined
    ? ""
    : `${before}${placeText(last.number, last.rollout.percent)}`;
}

function documentOf(
  revisions: readonly Revision[],
  servers: readonly StageServer[],
  trouble = "",
): RolloutDocument {
  const found = revisions.findLast(({ rollout }) => rollout !== undefined);
  if (found?.rollout === undefined) return NO_ROLLOUT;
  const { number, rollout } = found;
  const isOn = isRunning(rollout);
  const next = isOn ? nextStage(rollout) : null;
  const serving = servers.find(({ stage }) => stage?.revision === number && !stage.isRefused);
  const policies = serving?.stage?.policies;
  return {
    revision: number,
    author: found.author,
    reason: found.reason,
    at: iso(found.atMs),
    percent: rollout.percent,
    since: iso(rollout.movedAtMs),
    movedBy: rollout.movedBy,
    why: rollout.why,
    stages: rollout.stages,
    stageSecs: rollout.stageMs / 1000,
    next:
      next === null
        ? null
        : { percent: next, inSecs: Math.ceil(leftMs(number, rollout, servers) / 1000) },
    ...(isOn && policies && { policies }),
    obstacles: isOn
      ? [...(trouble === "" ? [] : [trouble]), ...obstacles(number, rollout, servers)]
      : lateWithdrawals(number, rollout, servers),
    servers: isOn
      ? servers.map(({ name, stage }) => {
          const isIts = stage?.revision === number;
          return {
            name,
            percent: isIts ? stage.percent : 0,
            guards: isIts ? guardsOf(stage, rollout) : [],
          };
        })
      : [],
  };
}

const NO_ROLLOUT: RolloutDocument = {
  revision: 0,
  author: "",
  reason: "",
  at: null,
  percent: 0,
  since: null,
  movedBy: "",
  why: "",
  stages: [],
  stageSecs: 0,
  next: null,
  obstacles: [],
  servers: [],
};

const iso = (ms: number): string => new Date(ms).toISOString();
