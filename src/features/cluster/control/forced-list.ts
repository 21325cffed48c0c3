// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps the cluster's list of forced states in force on this server, merged with its local states.
 * The invariants are listed in shared-forced.ts.
 */
import { hash } from "node:crypto";
import type { CoreView } from "../../../reconciler/core/state.ts";
import type { ForcedQuestion, Survey } from "../../../state/documents/survey.ts";
import type {
  AgreedForced,
  ClusterQuestion,
  ClusterReply,
} from "../../../state/revision/documents.ts";
import type { ForcedState } from "../../../steering/health/verdict.ts";
import { expireForced, shiftForced, subjectText } from "../../../steering/planning/forced.ts";
import type { ForcedService } from "../../drain/service.ts";

export interface SharedForcedOptions {
  readonly core: Pick<CoreView, "forced">;
  /** The service for this server alone. `plan` computes what its `order` would do. */
  readonly forced: Omit<ForcedService, "tick">;
  /** Null without a cluster. */
  readonly ask: Ask | null;
  /** Asks all servers and followers. */
  readonly survey?: (question: ForcedQuestion) => Promise<Survey> | null;
  readonly name: string;
  /** The servers that this one follows. Empty if it is a member of the cluster itself. */
  readonly follows?: readonly string[];
  readonly unixNow?: () => number;
}

type Ask = (question: ClusterQuestion) => Promise<ClusterReply>;
export type States = readonly ForcedState[];

export interface Context extends SharedForcedOptions {
  readonly ask: Ask;
  readonly common: ReturnType<typeof createCommonList>;
}

/**
 * Keeps the cluster's list in force on this server. The list arrives in two ways, either of which
 * may be late: announced by the cluster thread, or confirmed in the reply to a request.
 */
export function createCommonList({ core, forced, name, unixNow = Date.now }: SharedForcedOptions) {
  // Null until a list has arrived. `index` orders the lists: a higher one is newer.
  let latest: AgreedForced | null = null;
  // The highest index that a reply has confirmed. An announcement below it is outdated.
  let confirmedIndex = 0;
  let offsetMs = 0;

  // The common states that have not expired, by this server's clock. Before the first list, these
  // are the ones that the server has kept.
  const states = (): States => {
    if (latest === null) return core.forced.filter((entry) => entry.shared === true);
    const rows = latest.list.map(({ state }) => ({
      ...(state as ForcedState),
      shared: true as const,
    }));
    return expireForced(shiftForced(rows, -offsetMs), unixNow());
  };

  const common = {
    states,
    /**
     * The author of the command on this server that is ending states right now, or "".
     * `orderForAll` sets it, so that `put` can name the author even if the announcement arrives
     * before the reply.
     */
    author: "",
    /** Puts the common states in force, merged with the local ones among `localStates`. */
    put(localStates: States = core.forced): void {
      const next = mergeForced(localStates, states());
      if (JSON.stringify(next) === JSON.stringify(core.forced)) return;
      const by = common.author === "" ? `on another server than ${name}` : `by ${common.author}`;
      // The text is the reason that is logged for states that end.
      forced.replace(next, `ended ${by}`);
    },
    /** Takes a list that the cluster thread has sent on its own. */
    announced(list: AgreedForced): void {
      if (list.index < confirmedIndex) return;
      latest = list;
      common.put();
    },
    /** Takes a list from the reply to a request of this server. */
    confirmed(list: AgreedForced, localStates?: States): void {
      confirmedIndex = Math.max(confirmedIndex, list.index);
      if (list.index >= (latest?.index ?? 0)) latest = list;
      common.put(localStates);
    },
    /** The question with which other servers are asked to confirm the present list. */
    describe(): ForcedQuestion {
      const digest = hash("sha256", JSON.stringify(latest?.list ?? null));
      return { topic: "forced", index: latest?.index ?? 0, digest };
    },
    setClock(next: number): void {
      offsetMs = next;
      common.put();
    },
    offsetMs: () => offsetMs,
    /** Converts the times of a state to the clock of the cluster (F7). */
    toCluster: (state: ForcedState): ForcedState => shiftForced([state], offsetMs)[0]!,
  };
  return common;
}

/**
 * Merges the local states in `before` with the common ones. For the same subject the later one
 * applies (F3).
 */
function mergeForced(before: States, agreed: States): States {
  const shared = new Map(agreed.map((entry) => [subjectText(entry), entry]));
  const newerLocal = before.filter((entry) => {
    const commonState = shared.get(subjectText(entry));
    return (
      entry.shared !== true &&
      (commonState === undefined || (commonState.since ?? 0) < (entry.since ?? 0))
    );
  });
  return overlayStates(newerLocal, agreed);
}

/** Joins two lists. For a subject that is in both, `first` wins. */
export function overlayStates(first: States, second: States): States {
  const taken = new Set(first.map(subjectText));
  return [...first, ...second.filter((entry) => !taken.has(subjectText(entry)))];
}
