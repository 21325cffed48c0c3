// SPDX-License-Identifier: Apache-2.0
/** Answers the requests of operators on the cluster socket of a follower. */

import { currentRevisionNumber } from "../../state/revision/changes.ts";
import type { ClusterDocument, ClusterQuestion } from "../../state/revision/documents.ts";
import { generationText } from "../../state/revision/generation.ts";
import { NO_REPORT } from "../../state/revision/served.ts";
import { followerDocument } from "../publish/follower-statuses.ts";
import type { ReplicaQuestion } from "../store/replica.ts";
import type { Agreement } from "../thread/agreement.ts";
import { createChangeService } from "../thread/changes.ts";
import { describeRevisionInUse, describeServed, summariseRollout } from "../thread/status.ts";
import type { Store } from "../thread/store.ts";
import type { Parts } from "./parts.ts";
import type { SavedState } from "./saved.ts";
import type { FollowData } from "./upstream.ts";

export function createRequestHandler(
  { name, cluster }: FollowData,
  store: Store,
  document: () => ClusterDocument,
): (question: unknown) => Promise<unknown> {
  const servers = (): string => cluster.follow.map((server) => server.name).join(" or ");
  const refuse = (): Promise<never> =>
    Promise.reject(new Error(`${name} only follows the cluster: run this on ${servers()}`));
  const agreement: Agreement = { confirmed: refuse, submit: refuse };
  const changes = createChangeService(store, agreement, null);

  return async (question) => {
    const request = question as ClusterQuestion | ReplicaQuestion;
    if (request.kind === "store") {
      throw new Error(`${name} only follows the cluster: send changes to ${servers()}`);
    }

    if (request.kind === "fleet") return document();

    // A follower has the files of the latest revision only.
    const isKept = (revision: number | null): boolean =>
      revision === currentRevisionNumber(store.state);
    if (request.kind === "files")
      return isKept(request.revision) ? changes.answer(request) : refuse();

    const { kind } = request;
    const isAnsweredLocally = kind === "history" || kind === "content" || kind === "piece";
    return isAnsweredLocally ? changes.answer(request) : refuse();
  };
}

export function describeCluster(
  { name, cluster }: FollowData,
  store: Store,
  saved: SavedState,
  { receiver, sources, board, rows, trouble, doubted, served, otherVersions }: Parts,
): ClusterDocument {
  const { generation } = saved.marks();
  const { table, tableMs } = saved.content;
  const { count: refused, reason: refusal } = receiver.refused();
  const refuses = refusal === "" ? "" : `${name} refuses ${refusal}`;
  // A health table may name a revision that has not arrived yet.
  const revision = Math.max(currentRevisionNumber(store.state), generation.revision);
  const { reasons, report = NO_REPORT } = describeServed(
    served(),
    currentRevisionNumber(store.state),
  );
  // The first reason that applies: a refusal while a server is connected, the lack of updates, any
  // refusal, a failure to save rows. The refusal comes first because it explains more than why
  // other servers were left.
  const reason = (sources.link() !== null && refuses) || trouble() || refuses || rows.trouble();

  return {
    name,
    leader: "",
    term: generation.term,
    members: [],
    revision,
    trouble: reason === "" ? "" : `${reason}${describeRevisionInUse(store.state)}`,
    following: {
      server: sources.link()?.server ?? null,
      generation: table === null ? "" : generationText(generation),
      ageSecs: table === null ? null : Math.max(0, Math.round((Date.now() - tableMs) / 1000)),
      doubted: doubted(),
      refused,
      refusal,
      inForce: served().revision,
      reasons,
      report,
      servers: cluster.follow.map((server) => server.name),
    },
    subscribers: board.statuses().map(followerDocument),
    otherVersions: otherVersions.list(),
    rollout: summariseRollout(store.state),
  };
}
