// SPDX-License-Identifier: Apache-2.0
/**
 * Reads and changes the cluster's shared forced states (an operator's drain, or an endpoint forced
 * up or down), in the cluster thread. The control thread validates each command against the list
 * that it gets here, since only it knows the endpoints (F5 of
 * src/features/cluster/control/shared-forced.ts).
 *
 * Invariant
 *   N1  Shared states survive when the cluster is rebuilt: a server that still has them submits
 *       them. If only this server has lost its state, it adopts the list of the others instead,
 *       even an empty one.
 */
import { randomBytes } from "node:crypto";
import { setTimeout as pause } from "node:timers/promises";
import type { Log } from "../../runtime/telemetry/log.ts";
import { peekForced } from "../../state/files/forced-file.ts";
import { lastIndex } from "../../state/raft/log.ts";
import type { Raft } from "../../state/raft/state.ts";
import { type Command, currentRevisionNumber } from "../../state/revision/changes.ts";
import type { ClusterAnswers, ClusterQuestion } from "../../state/revision/documents.ts";
import type { ForcedState } from "../../steering/health/verdict.ts";
import { expireForced, shiftForced, subjectText } from "../../steering/planning/forced.ts";
import type { Agreement } from "./agreement.ts";
import type { ClusterClock } from "./clock.ts";
import type { Notifier } from "./notifier.ts";
import type { Served } from "./status.ts";
import type { Store } from "./store.ts";

/** How long a command waits until this server has loaded the latest revision. */
const LOAD_WAIT_MS = 3000;
const POLL_MS = 20;

type ForcedQuestion = Extract<ClusterQuestion, { readonly kind: "forced" | "forced-list" }>;

export interface ForcedAgreement {
  answer(question: ForcedQuestion): Promise<ClusterAnswers[ForcedQuestion["kind"]]>;
  /** Call this periodically. `isConnected` is true if changes are possible. */
  poll(isConnected: boolean): void;
}

export interface ForcedAgreementOptions {
  readonly store: Pick<Store, "state">;
  readonly clock: ClusterClock;
  readonly notifier: Pick<Notifier, "forced">;
  readonly log: Log;
  readonly view: () => { readonly own: Served; readonly statuses: ReadonlyMap<string, Served> };
  /** Absent with etcd. */
  readonly raft?: Raft;
}

export function isAboutForced(question: ClusterQuestion): question is ForcedQuestion {
  return question.kind === "forced" || question.kind === "forced-list";
}

export function createForcedAgreement(
  { stateFolder }: { readonly stateFolder: string },
  agreement: Agreement,
  options: ForcedAgreementOptions,
): ForcedAgreement {
  const { store, clock, view, log } = options;
  const { state } = store;
  // Shared states on this server's disk, although it has no cluster state (N1).
  let orphans = state.index === 0 ? peekForced(stateFolder).filter((forced) => forced.shared) : [];
  let isSubmittingOrphans = false;

  const { raft } = options;
  const hadLog = raft !== undefined && lastIndex(raft.log) > 0;
  // Whether this server has just bootstrapped the cluster. The first entry lists the founders by
  // the ids of their logs.
  const hasFounded = (): boolean => {
    const first = raft?.log.changes[0];
    return !hadLog && first?.index === 1 && first.members.voters.includes(raft!.id);
  };

  const readList = () => ({ index: state.index, list: state.forced });
  return {
    /**
     * "forced" changes one state, or several with `more`. "forced-list" returns the agreed list,
     * and the states that other servers have forced only for themselves.
     */
    async answer(question) {
      if (question.kind === "forced") {
        const { more = [], base } = question;
        const commands = [question, ...more].map((part) =>
          buildForcedCommand(part.subject, part.state, clock),
        );
        const { kind } = await agreement.submit(commands, commands.at(-1)!.request, base);
        return kind === "conflict" ? { kind } : { kind: "done", ...readList() };
      }

      await agreement.confirmed();
      const agreed = readList();

      // The guards use the endpoints that this server has loaded, so wait for the latest revision.
      const revision = currentRevisionNumber(state);
      const deadline = performance.now() + LOAD_WAIT_MS;
      while ((view().own.loaded ?? 0) < revision && performance.now() < deadline)
        await pause(POLL_MS);

      const others = [...view().statuses].flatMap(([name, { report }]) =>
        report?.localForced?.length ? [{ name, states: report.localForced }] : [],
      );
      return { ...agreed, others };
    },
    poll(isConnected) {
      clock.poll();
      if (orphans.length === 0 || !isConnected || isSubmittingOrphans) return;

      isSubmittingOrphans = true;
      void submitOrphans(agreement, options, orphans, hasFounded)
        .then(() => {
          orphans = [];
        })
        .catch((error) =>
          log.warn(
            `the forced states of this server could not be copied to the cluster yet: ${error}`,
          ),
        )
        .finally(() => {
          isSubmittingOrphans = false;
        });
    },
  };
}

/** Submits this server's leftover states if the cluster is new (N1). */
async function submitOrphans(
  agreement: Agreement,
  { store, clock, notifier, log }: ForcedAgreementOptions,
  orphans: readonly ForcedState[],
  hasFounded: () => boolean,
): Promise<void> {
  await agreement.confirmed();
  const { index, forced } = store.state;
  const isNew = index === 0 || hasFounded();
  const lost = expireForced(isNew ? orphans : [], Date.now()).filter(
    (orphan) => !forced.some(({ subject }) => subject === subjectText(orphan)),
  );

  // Their times are converted from this server's clock to that of the cluster.
  const commands = shiftForced(lost, clock.now() - Date.now()).map(({ shared: _, ...orphan }) =>
    buildForcedCommand(subjectText(orphan), orphan, clock),
  );
  if (commands.length > 0) {
    await agreement.submit(commands, commands.at(-1)!.request);
    log.info(
      { count: commands.length },
      "the forced states of this server were copied to the new cluster",
    );
  }

  notifier.forced();
}

type ForcedCommand = Extract<Command, { readonly kind: "forced" }>;

function buildForcedCommand(
  subject: string | null,
  state: ForcedCommand["state"],
  clock: ClusterClock,
): ForcedCommand {
  const request = randomBytes(8).toString("hex");
  return { kind: "forced", request, subject, state, atMs: clock.now() };
}
