// SPDX-License-Identifier: Apache-2.0
/**
 * Answers the requests of operators about the configuration of a cluster: its history, the files of
 * a revision, and new revisions.
 *
 * Any server accepts a change. It submits the new files in parts, and then the command that makes a
 * revision of their list. After a success, the change can be read on this server.
 */

import { randomBytes } from "node:crypto";
import { assert } from "../../base/common/assert.ts";
import { estimateRevision } from "../../base/system/budget/estimates.ts";
import { findRefusal, requireRoom } from "../../base/system/budget/room.ts";
import { REQUEST_WAIT_MS, type WorkOrder, withWork } from "../../base/system/budget/work.ts";
import {
  type Command,
  currentRevisionNumber,
  PART_MAX,
  type ServerChange,
} from "../../state/revision/changes.ts";
import {
  type ChangeRequest,
  type ChangeResult,
  type ClusterQuestion,
  type RevisionFiles,
} from "../../state/revision/documents.ts";
import {
  type FileDigest,
  parseTree,
  pickFilesOrigin,
  treeText,
} from "../../state/revision/revision.ts";
import {
  checkRolloutStages,
  type RolloutMove,
  type RolloutPlan,
} from "../../state/revision/rollout.ts";
import type { Agreement } from "./agreement.ts";
import { digestOf } from "./files.ts";
import type { Store } from "./store.ts";

/** Octets of a file in one command. */
const PART_OCTETS = 64 * 1024;

/** The kinds of requests that are answered elsewhere, because they involve the other servers. */
type KindElsewhere = "fleet" | "server" | "rollout" | "move" | "forced" | "forced-list";

export interface ChangeService {
  answer(question: Exclude<ClusterQuestion, { readonly kind: KindElsewhere }>): Promise<unknown>;
  /**
   * Changes the share of clients that get a staged revision. Returns false if it was changed
   * meanwhile.
   */
  moveRollout(move: RolloutMove): Promise<boolean>;
  /** Resolves when the change is committed, and this server has applied it. */
  changeServer(change: ServerChange): Promise<void>;
}

/**
 * `plan` is the default for staged rollouts, which a change may override. It is null on a follower,
 * which makes no changes.
 */
export function createChangeService(
  store: Store,
  { confirmed, submit }: Agreement,
  plan: RolloutPlan | null,
): ChangeService {
  const createRevision = async (options: ChangeRequest): Promise<ChangeResult> => {
    const request = newRequest();
    const outcome = await withWork(await orderRevision(store, options), async () =>
      submit(
        await buildCommands(store, options, buildRolloutPlan(plan, options), request),
        request,
      ),
    ).catch(rewordRefusal);

    if (outcome.kind === "conflict") return { kind: "conflict", current: outcome.current };
    // "busy": another revision is still being rolled out.
    if (outcome.kind === "busy") {
      const { number, rollout } = outcome.rolledOut;
      return { kind: "busy", revision: number, percent: rollout.percent };
    }
    // "repeated": this request was carried out before, and has been sent again.
    assert(outcome.kind === "accepted" || outcome.kind === "repeated");
    return { kind: "accepted", revision: outcome.revision };
  };

  return {
    async changeServer(change) {
      const request = newRequest();
      await submit([{ kind: "server", request, ...change }], request);
    },
    async moveRollout(move) {
      const request = newRequest();
      return (await submit([{ kind: "rollout", request, ...move }], request)).kind === "moved";
    },
    async answer(question) {
      switch (question.kind) {
        case "history":
          return store.state.revisions;
        case "files":
          // Null asks for the latest revision, so this server catches up first.
          if (question.revision === null) await confirmed();
          return listRevisionFiles(store, question.revision);
        case "content":
          return Promise.all(question.digests.map((digest) => store.read(digest)));
        case "change":
          return createRevision(question);
        case "piece": {
          const { digest, offset } = question;
          if (!store.has(digest)) throw new Error("no revision has this file");
          return { offset, ...(await store.piece(digest, offset, PART_MAX)) };
        }
        case "keep":
          // The last part makes this thread read the whole file.
          requireRoom(question.size);
          await store.keepPart(question.digest, question);
          return { kind: "done" };
      }
    },
  };
}

async function listRevisionFiles(store: Store, wanted: number | null): Promise<RevisionFiles> {
  const number = wanted ?? currentRevisionNumber(store.state);
  if (number === 0) return { revision: null, files: [] };

  const revision = store.state.revisions.find((candidate) => candidate.number === number);
  if (revision === undefined) throw new Error(`there is no revision ${number}`);
  return { revision, files: [...(await store.treeOf(revision))] };
}

/**
 * Estimates the memory that a revision needs, for the budget. Its new files pass through the memory
 * of every voter several times. The other voters are assumed to have as much as this one.
 */
async function orderRevision(store: Store, { files, contents }: ChangeRequest): Promise<WorkOrder> {
  const present = new Set(store.state.tree.values());
  const uploaded = new Set(
    files.map(([, digest]) => digest).filter((digest) => !present.has(digest) && store.has(digest)),
  );

  let uploadedSize = 0;
  // A piece of length 0 reads only the size of the file.
  for (const digest of uploaded) uploadedSize += (await store.piece(digest, 0, 0)).size;
  const size = Math.max(
    uploadedSize,
    contents.reduce((sum, { length }) => sum + length, 0),
  );

  const name = { kind: "the agreement on", subject: "a revision", input: String(size) };
  return { name, stage: "intake", need: estimateRevision(size), waitMsMax: REQUEST_WAIT_MS };
}

function rewordRefusal(error: Error): never {
  throw findRefusal(error)
    ? new Error(`the revision was not made, because ${error.message}`)
    : error;
}

const newRequest = (): string => randomBytes(8).toString("hex");

/** Builds the commands for a revision: the parts of each new file, and then the change itself. */
async function buildCommands(
  store: Store,
  options: ChangeRequest,
  plan: RolloutPlan | undefined,
  request: string,
): Promise<readonly Command[]> {
  const { base, author, reason } = options;
  const text = treeText(new Map(options.files));
  if (parseTree(text) === null) throw new Error("the list of files is not valid");

  const treeOctets = new TextEncoder().encode(text);
  const contentByDigest = new Map(
    [...options.contents, treeOctets].map((octets) => [digestOf(octets), octets]),
  );
  // Every server has the files of the revision in force, so those are not sent.
  const present = new Set(store.state.tree.values());

  const commands: Command[] = [];
  for (const digest of new Set([
    ...options.files.map(([, digest]) => digest),
    digestOf(treeOctets),
  ])) {
    if (present.has(digest)) continue;
    // A file that is not in the request may be here already, from an earlier revision or an upload.
    const octets =
      contentByDigest.get(digest) ?? (store.has(digest) ? await store.read(digest) : null);
    if (octets === null) throw new Error(`the file with the digest ${digest} was not sent`);
    for (const part of splitIntoParts(digest, octets)) commands.push(part);
  }

  const origin = { author, reason, atMs: Date.now(), request, ...pickFilesOrigin(options) };
  const staged = plan && { plan };
  return [...commands, { kind: "change", base, tree: digestOf(treeOctets), ...origin, ...staged }];
}

/** Returns the plan of a staged rollout; undefined for a change that all clients get at once. */
function buildRolloutPlan(
  defaults: RolloutPlan | null,
  { base, staged, force }: ChangeRequest,
): RolloutPlan | undefined {
  // Without `staged`, all clients get the change at once. It may be undefined or null, because the
  // encoding turns undefined into null.
  if (defaults === null || (staged ?? null) === null) return undefined;
  if (base === 0)
    throw new Error(
      "the first revision cannot be rolled out in stages: apply it to all clients at once",
    );

  const stages = staged?.stages ?? defaults.stages;
  const stageSecs = staged?.stageSecs ?? defaults.stageMs / 1000;
  const trouble = checkRolloutStages(stages);
  if (trouble !== "") throw new Error(trouble);

  // `staged.force` accepts losses in the staged revision. `force` is that of the change itself.
  const limits: RolloutPlan["limits"] = {
    ...defaults.limits,
    ...(staged?.force && { allowsLoss: true }),
    ...(force && { isForced: true }),
  };
  return { stages, stageMs: stageSecs * 1000, limits };
}

function splitIntoParts(digest: FileDigest, octets: Uint8Array): readonly Command[] {
  const size = octets.length;
  // An empty file has one part too.
  const count = Math.max(1, Math.ceil(size / PART_OCTETS));
  return Array.from({ length: count }, (_, i) => {
    const offset = i * PART_OCTETS;
    return {
      kind: "part",
      digest,
      at: offset,
      size,
      data: octets.subarray(offset, offset + PART_OCTETS),
    };
  });
}
