// SPDX-License-Identifier: Apache-2.0
/**
 * Connects a follower to the server that it follows, sends requests there, and installs the
 * revisions that come from there.
 */

import type { RaftData, RaftReport } from "../../runtime/threads/cluster-messages.ts";
import type { FollowCluster } from "../../state/config/node/follow.ts";
import type { WithRoster } from "../identity/roster.ts";
import { diagnoseOwnCertificate } from "../publish/signatures.ts";
import { openFollowerPost } from "../signed/thread.ts";
import type { FollowerSurveys } from "../survey/thread.ts";
import { openBulkPost } from "../thread/bulk.ts";
import { announceUrgent } from "../thread/catch-up.ts";
import type { Notifier } from "../thread/notifier.ts";
import { openFollowerCopies } from "../thread/secondary-copies.ts";
import type { Store } from "../thread/store.ts";
import type { PieceQuestion } from "./frames.ts";
import { installSignedRevision } from "./install.ts";
import type { FollowLink } from "./link.ts";
import { openPassing } from "./passed.ts";
import { isSystemCallError, type Receiver, type RevisionMessage } from "./receiver.ts";
import type { SavedState } from "./saved.ts";
import { openSources, type Sources, type SourcesOptions } from "./sources.ts";

export type FollowData = RaftData & { readonly cluster: WithRoster<FollowCluster> };

/**
 * Opens the routes to the followed server. They carry requests and forwarded changes, both of this
 * server and of its followers.
 */
export function openUpward(data: FollowData, link: () => FollowLink | null) {
  const { stateFolder } = data;
  const ask: FollowLink["ask"] = (question) =>
    link()?.ask(question) ?? Promise.reject(new Error("the cluster cannot be reached"));

  const copies = openFollowerCopies(stateFolder, data.cluster, ask);
  const bulk = openBulkPost(stateFolder, openFollowerPost(data, link), copies, ask);
  return { bulk, passOn: ask, passing: openPassing(stateFolder, ask) };
}

export function connect(
  { name, cluster }: FollowData,
  {
    saved,
    receiver,
    surveys,
    context,
  }: {
    readonly saved: SavedState;
    readonly receiver: Receiver;
    readonly surveys: FollowerSurveys;
  } & Pick<SourcesOptions, "context">,
  onTrouble: SourcesOptions["onTrouble"],
): Sources {
  return openSources({
    name,
    relays: cluster.relays,
    /** A getter, because the list changes as voters join and leave. */
    get follow() {
      return cluster.follow;
    },
    roster: cluster.roster,
    context,
    onTrouble,
    onFrame: (frame) =>
      frame.kind === "branch-survey" ? surveys.answer(frame) : receiver.take(frame),
    newerThanNow: receiver.newerThanNow,
    index: () => saved.marks().index,
    ownTrouble: () => diagnoseOwnCertificate(name, cluster.files),
  });
}

/**
 * Installs a revision and announces it. After a disk error, its urgent parts are still announced.
 */
export async function installAndAnnounce(
  sources: Sources,
  store: Store,
  message: RevisionMessage,
  notifier: Pick<Notifier, "all">,
  post: (report: RaftReport) => void,
): Promise<void> {
  try {
    await installFromSource(sources, store, message);
    await notifier.all();
  } catch (error) {
    if (isSystemCallError(error)) announceUrgent(message.published.saved, store.state, post);
    throw error;
  }
}

async function installFromSource(
  sources: Sources,
  store: Store,
  { published, files }: RevisionMessage,
): Promise<void> {
  const link = sources.link();
  const ask = async (question: PieceQuestion): Promise<unknown> => {
    if (link === null) throw new Error("the connection has ended");
    const piece = await link.ask(question);
    // Each piece counts as an update, because a large file may take longer than a server may stay
    // silent.
    sources.alive();
    return piece;
  };

  try {
    await installSignedRevision(published.saved, store, files, ask);
  } catch (error) {
    // Switch servers. The next one gets this follower's index, and sends the missing revision
    // again.
    if (!isSystemCallError(error)) link?.close();
    throw error;
  }
}
