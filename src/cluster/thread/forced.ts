// SPDX-License-Identifier: Apache-2.0
/**
 * The common forced states in the cluster thread. The control thread checks a command against the list
 * that it gets here (F5 of src/features/cluster/control/shared-forced.ts), since only it knows the endpoints.
 *
 * Invariant
 *   N1  Common states survive when the cluster is set up anew: a server that still has them hands them
 *       in. If only this server has lost its state, it takes the list of the others instead, even an
 *       empty one.
 */
import { randomBytes } from "node:crypto";
import { setTimeout as pause } from "node:timers/promises";
import type { Log } from "../../runtime/telemetry/log.ts";
import { peekForced } from "../../state/files/forced-file.ts";
import { lastIndex } from "../../state/raft/log.ts";
import type { Raft } from "../../state/raft/state.ts";
import { type Command, currentNumber } from "../../state/revision/changes.ts";
import type { ClusterAnswers, ClusterQuestion } from "../../state/revision/documents.ts";
import type { ForcedState } from "../../steering/health/verdict.ts";
import { expireForced, shiftForced, subjectText } from "../../steering/planning/forced.ts";
import type { Agreement } from "./agreement.ts";
import type { ClusterClock } from "./clock.ts";
import type { Notifier } from "./notifier.ts";
import type { Served } from "./status.ts";
import type { Store } from "./store.ts";

/** How long a command waits until this server has loaded the latest revision. Milliseconds. */
const LOAD_WAIT_MS = 3000;
const POLL_MS = 20;

type ForcedQuestion = Extract<ClusterQuestion, { readonly kind: "forced" | "forced-list" }>;

export interface ForcedAgreement {
  answer(question: ForcedQuestion): Promise<ClusterAnswers[ForcedQuestion["kind"]]>;
  /** To be called now and then. `isConnected`: changes are possible. */
  poll(isConnected: boolean): void;
}

export interface ForcedAgreementOptions {
  readonly store: Pick<Store, "state">;
  readonly clock: ClusterClock;
  readonly notifier: Pick<Notifier, "forced">;
  readonly log: Log;
  readonly view: () => { readonly own: Served; readonly statuses: ReadonlyMap<string, Served> };
  /** Not given with an etcd. */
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
  let orphans = state.index === 0 ? peekForced(stateFolder).filter((one) => one.shared) : [];
  let isAdopting = false;
  const { raft } = options;
  const hadLog = raft !== undefined && lastIndex(raft.log) > 0;
  // The first entry names the founders, by ids that are made with their logs.
  const hasFounded = (): boolean => {
    const first = raft?.log.changes[0];
    return !hadLog && first?.index === 1 && first.members.voters.includes(raft!.id);
  };
  const list = () => ({ index: state.index, list: state.forced });
  return {
    async answer(question) {
      if (question.kind === "forced") {
        const { more = [], base } = question;
        const commands = [question, ...more].map((part) =>
          commandFor(part.subject, part.state, clock),
        );
        const { kind } = await agreement.submit(commands, commands.at(-1)!.request, base);
        return kind === "conflict" ? { kind } : { kind: "done", ...list() };
      }
      await agreement.confirmed();
      const agreed = list();
      // The guards go by the endpoints that this server has loaded.
      const revision = currentNumber(state);
      const until = performance.now() + LOAD_WAIT_MS;
      while ((view().own.loaded ?? 0) < revision && performance.now() < until) await pause(POLL_MS);
      const others = [...view().statuses].flatMap(([name, { report }]) =>
        report?.localForced?.length ? [{ name, states: report.localForced }] : [],
      );
      return { ...agreed, others };
    },
    poll(isConnected) {
      clock.poll();
      if (orphans.length === 0 || !isConnected || isAdopting) return;
      isAdopting = true;
      void adopt(agreement, options, orphans, hasFounded)
        .then(() => {
          orphans = [];
        })
        .catch((error) =>
          log.warn(
            `the forced states of this server could not be copied to the cluster yet: ${error}`,
          ),
        )
        .finally(() => {
          isAdopting = false;
        });
    },
  };
}

/** N1. */
async function adopt(
  agreement: Agreement,
  { store, clock, notifier, log }: ForcedAgreementOptions,
  orphans: readonly ForcedState[],
  hasFounded: () => boolean,
): Promise<void> {
  await agreement.confirmed();
  const { index, forced } = store.state;
  const isNew = index === 0 || hasFounded();
  const lost = expireForced(isNew ? orphans : [], Date.now()).filter(
    (one) => !forced.some(({ subject }) => subject === subjectText(one)),
  );
  const commands = shiftForced(lost, clock.now() - Date.now()).map(({ shared: _, ...one }) =>
    commandFor(subjectText(one), one, clock),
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

function commandFor(
  subject: string | null,
  state: ForcedCommand["state"],
  clock: ClusterClock,
): ForcedCommand {
  const request = randomBytes(8).toString("hex");
  return { kind: "forced", request, subject, state, atMs: clock.now() };
}
