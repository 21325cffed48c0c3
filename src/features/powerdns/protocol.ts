// SPDX-License-Identifier: Apache-2.0
/** The paths of PowerDNS, and the form of its replies. */
import type { Reply } from "../../http/problem.ts";

export const SERVERS = "/api/v1/servers";
export const SERVER = `${SERVERS}/localhost`;
/** Some clients look for an error only under exactly this type, without a charset. */
export const DIALECT_MEDIA = "application/json";

export const NO_CONTENT: Reply = { status: 204, media: DIALECT_MEDIA, body: "" };

export function documentReply(document: unknown, status = 200): Reply {
  return { status, media: DIALECT_MEDIA, body: `${JSON.stringify(document)}\n` };
}

export function piecesReply(pieces: Iterable<string>, status = 200, media = DIALECT_MEDIA): Reply {
  return { status, media, body: "", pieces };
}

/** A JSON list, in pieces. Null stands for work without a result, after which others may have a turn. */
export function* listPieces(documents: Iterable<object | null>): Generator<string> {
  let separator = "";
  yield "[";
  for (const document of documents) {
    yield document === null ? "" : separator + JSON.stringify(document);
    if (document !== null) separator = ",";
  }
  yield "]";
}
