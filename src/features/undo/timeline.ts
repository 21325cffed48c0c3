// SPDX-License-Identifier: Apache-2.0
/**
 * Lists all that an operator may want to take back, in one order of time: the changes in the store, the revisions of a
 * cluster, and the drains and forced states in effect. The last two have commands of their own, which the list names.
 */

import { listText } from "../../base/common/list-text.ts";
import type { Host } from "../../reconciler/service-host/service.ts";
import { revisionBefore } from "../../state/revision/changes.ts";
import type { HistoryRow } from "../../state/revision/documents.ts";
import { wasInForce } from "../../state/revision/revision.ts";
import type { ForcedState } from "../../steering/health/verdict.ts";
import { subjectText } from "../../steering/planning/forced.ts";
import { service as clusterService } from "../cluster/service.ts";
import type { PastChangeDocument } from "./schemas.ts";

/** The latest first. A change of the store has no `command`. */
export type Timeline = readonly PastChangeDocument[];

const NAMED_MAX = 3;

export async function listRevisionsAndDrains({ services, loop }: Host): Promise<Timeline> {
  const history = await services.get(clusterService).ask({ kind: "history" });
  const revisions = history.kind === "answer" ? (history.value as readonly HistoryRow[]) : [];
  return interleave(describeRevisions(revisions), describeForcedStates(loop.core.forced));
}

/** Each list keeps its own order, even if the clocks of its servers differ. */
export function interleave(first: Timeline, second: Timeline): Timeline {
  const rest = second.toReversed();
  const merged: PastChangeDocument[] = [];
  for (const change of first) {
    while ((rest.at(-1)?.at ?? "") > change.at) merged.push(rest.pop()!);
    merged.push(change);
  }
  return [...merged, ...rest.reverse()];
}

const idOf = ({ number }: HistoryRow): string => `revision:${number}`;

/** A revision with the files of an earlier one undoes all between them. `revisions` has the oldest first. */
export function describeRevisions(revisions: readonly HistoryRow[]): Timeline {
  const undoneBy = new Map<HistoryRow, string>();
  return revisions.toReversed().map((revision) => {
    const { number, atMs, author, reason, tree, rollout } = revision;
    const earlier = revisions.filter((other) => other.number < number && wasInForce(other));
    const restored = wasInForce(revision)
      ? earlier.findLastIndex((other) => other.tree === tree)
      : -1;
    const undone = restored < 0 ? [] : earlier.slice(restored + 1);
    if (!undoneBy.has(revision)) for (const other of undone) undoneBy.set(other, idOf(revision));

    return {
      id: idOf(revision),
      at: new Date(atMs).toISOString(),
      by: author,
      summary: `${wasInForce(revision) ? "applied" : "staged"} the files${reason && `: ${reason}`}`,
      restores: [],
      undoes: undone.length > 0 ? idOf(undone.at(-1)!) : undefined,
      undoneBy: rollout?.percent === 0 ? "its withdrawal" : undoneBy.get(revision),
      command: `azimuth rollback ${revisionBefore(revisions, number)}`,
    };
  });
}

/** One command may have set many states, as for a machine that is in several pools. */
export function describeForcedStates(states: readonly ForcedState[]): Timeline {
  const latestFirst = states
    .filter(({ source }) => source === "verb")
    .sort((a, b) => b.since! - a.since!);
  return Array.from(
    Map.groupBy(latestFirst, ({ since, state }) => `${since} ${state}`).values(),
    (group) => {
      const [{ since, author, state, reason }, subjects] = [group[0]!, group.map(subjectText)];
      const [deed, verb] =
        state === "draining" ? ["drained", "undrain"] : [`forced ${state}`, "force auto"];
      return {
        id: `forced:${subjects[0]}`,
        at: new Date(since!).toISOString(),
        by: author,
        summary: `${deed} ${listText(subjects, NAMED_MAX)}${reason && `: ${reason}`}`,
        restores: [],
        command: subjects.map((subject) => `azimuth ${verb} ${subject}`).join("; "),
      };
    },
  );
}
