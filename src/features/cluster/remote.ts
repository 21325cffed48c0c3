// SPDX-License-Identifier: Apache-2.0
/**
 * Sends cluster commands over the API of a server on another machine, instead of the cluster's
 * local socket.
 */

import { hash } from "node:crypto";
import { setTimeout as pause } from "node:timers/promises";
import { type ApiCall, apiCall } from "../../base/common/api.ts";
import { askRemote, type RemoteServer, type ServerReply } from "../../runtime/terminal/client.ts";
import { PART_MAX } from "../../state/revision/changes.ts";
import type {
  ChangeRequest,
  ChangeResult,
  ClusterQuestion,
  ClusterReply,
  HistoryRow,
  RevisionDocument,
  RevisionFiles,
} from "../../state/revision/documents.ts";
import { type FileDigest, pickFilesOrigin, type Revision } from "../../state/revision/revision.ts";

type Ask = <T>(call: ApiCall<T>) => Promise<ServerReply<T>>;

/** How long to wait before a retry after status 429 (too many requests). Milliseconds. */
const RETRY_MS = 1000;
const TRIES = 10;

export async function askClusterRemote(
  server: RemoteServer,
  question: ClusterQuestion,
): Promise<ClusterReply> {
  const user = "author" in question ? question.author : "";
  const ask: Ask = async (call) => {
    for (let triesLeft = TRIES; ; triesLeft -= 1) {
      const reply = await askRemote(server, call, user);
      if (reply.kind !== "problem" || reply.status !== 429 || triesLeft === 0) return reply;
      await pause(RETRY_MS);
    }
  };

  try {
    return { kind: "answer", value: await askByApi(ask, question) };
  } catch (error) {
    if (error instanceof Refused) return error.reply;
    throw error;
  }
}

/** Aborts a question that takes several requests, and carries the reply for it. */
class Refused extends Error {
  readonly reply: ClusterReply;
  constructor(reply: ClusterReply) {
    super();
    this.reply = reply;
  }
}

async function askByApi(ask: Ask, question: ClusterQuestion): Promise<unknown> {
  switch (question.kind) {
    case "fleet":
      return parseReply(await ask(apiCall("getFleet")));
    case "history": {
      const revisions = parseReply(await ask(apiCall("listRevisions")));
      return revisions.map(documentToHistoryRow);
    }
    case "rollout":
      return parseReply(await ask(apiCall("getRollout")));
    case "move": {
      // A move changes the stage of a rollout. `percent` 0 withdraws the revision.
      const { percent, after, revision, force, author, reason } = question;
      // A `percent` of null is left out, which the API takes as the next stage. `after` is the
      // stage that the operator has seen.
      const request = { author, reason, ...(percent && { percent }), ...(after && { after }) };
      const reply =
        percent === 0
          ? await ask(apiCall("abortRollout", { query: { author, reason } }))
          : await ask(apiCall("promoteRollout", { body: { ...request, revision, force } }));
      return parseReply(reply);
    }
    case "files": {
      const params = { revision: question.revision ?? "latest" };
      return documentToFiles(parseReply(await ask(apiCall("getRevision", { params }))));
    }
    case "content":
      return Promise.all(question.digests.map((digest) => fetchFile(ask, digest)));
    case "change":
      for (const octets of question.contents) await sendFile(ask, octets);
      return postRevision(ask, question);
    case "server": {
      const { name, address, author, removed } = question;
      const params = { server: name };
      const reply = removed
        ? await ask(apiCall("removeServer", { params, query: { author } }))
        : await ask(apiCall("addServer", { params, body: { address, author } }));
      // The reply is parsed only to throw if it is a refusal.
      parseReply(reply);
      return { kind: "done" };
    }
    case "keep":
      // "keep" sends a file for a coming revision or review. Here `data` is always the whole file.
      await sendFile(ask, question.data);
      return { kind: "done" };
    /** Only the API's own route asks for a piece of a file. */
    case "piece":
      throw new TypeError("files are asked for as a whole");
  }
}

function parseReply<T>(reply: ServerReply<T>): T {
  if (reply.kind === "unreachable") {
    throw new Refused({ kind: "unreachable", detail: `no server answers: ${reply.reason}` });
  }
  if (reply.kind === "problem") {
    const detail = [reply.detail, ...reply.reasons].join("\n  ");
    throw new Refused({ kind: "refused", detail });
  }

  return reply.document;
}

/**
 * The API does not show the id of the request or the digest of the list of files (`tree`), so they
 * stay empty.
 */
function documentToRevision(document: RevisionDocument): Revision {
  const { number, at, author, reason } = document;
  const origin = { author, reason, ...pickFilesOrigin(document) };
  return { number, atMs: Date.parse(at ?? ""), ...origin, request: "", tree: "" };
}

function documentToHistoryRow(document: RevisionDocument): HistoryRow {
  return { ...documentToRevision(document), rollout: document.rollout };
}

function documentToFiles(document: RevisionDocument): RevisionFiles {
  const files = (document.files ?? []).map(({ path, digest }) => [path, digest] as const);
  return { revision: document.number === 0 ? null : documentToRevision(document), files };
}

async function fetchFile(ask: Ask, digest: FileDigest): Promise<Uint8Array> {
  let octets = new Uint8Array(0);
  for (let offset = 0; offset === 0 || offset < octets.length; offset += PART_MAX) {
    const reply = await ask(apiCall("getFile", { params: { digest }, query: { offset } }));
    const { size, data } = parseReply(reply);
    if (offset === 0) octets = new Uint8Array(size);
    octets.set(Buffer.from(data, "base64"), offset);
  }
  return octets;
}

/** Sends a file in parts. An empty file is one empty part. */
async function sendFile(ask: Ask, octets: Uint8Array): Promise<void> {
  const params = { digest: hash("sha256", octets) };
  const size = octets.length;
  for (let offset = 0; offset === 0 || offset < size; offset += PART_MAX) {
    const data = Buffer.from(octets.subarray(offset, offset + PART_MAX)).toString("base64");
    parseReply(await ask(apiCall("putFile", { params, body: { size, offset, data } })));
  }
}

async function postRevision(ask: Ask, change: ChangeRequest): Promise<ChangeResult> {
  const { base, author, reason, files, staged, force } = change;
  const origin = { author, reason, ...pickFilesOrigin(change) };
  const rows = files.map(([path, digest]) => ({ path, digest }));
  const body = { ...origin, files: rows, ...(staged && { staged }), ...(force && { force }) };
  const reply = await ask(apiCall("createRevision", { body, ifMatch: `"${base}"` }));
  // 412: `base` is no longer the latest revision.
  if (reply.kind === "problem" && reply.status === 412) {
    const latest = parseReply(
      await ask(apiCall("getRevision", { params: { revision: "latest" } })),
    );
    return { kind: "conflict", current: latest.number };
  }
  return { kind: "accepted", revision: documentToRevision(parseReply(reply)) };
}
