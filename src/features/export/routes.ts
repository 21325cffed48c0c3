// SPDX-License-Identifier: Apache-2.0
/**
 * The API route of the export. Its reply has all zones and the text of the configuration, so it
 * needs the role `admin`, which may also read revisions. Tokens that are limited by `rights` cannot
 * use it.
 */
import { errorsOf } from "../../base/common/faults.ts";
import { faultLine } from "../../reconciler/desired/unserved-text.ts";
import { JSON_MEDIA, problemReply, streamedReply } from "../../runtime/http/problem.ts";
import { ERRORS_MAX, noQuery, one, type RouteRow, routeOf } from "../../runtime/http/route.ts";
import { exportShape } from "./document.ts";
import type { ExportFiles } from "./job.ts";
import { service } from "./service.ts";

const route = routeOf(service);

export const routes: readonly RouteRow[] = [
  route({
    id: "exportFiles",
    // It is a POST because clients wait only seconds for a GET, and an export may first wait for a
    // merge.
    method: "POST",
    role: "admin",
    path: "/api/v1/export",
    doc: "The configuration and the zones as they are served, as files, without section `node` and without secrets. Changes nothing.",
    query: noQuery,
    replies: [
      one({ name: "Export", shape: exportShape }, "The files."),
      one("Problem", "The files have errors or are too large, see `detail`.", 422),
    ],
    async handle(exports, _, { memory }) {
      const reply = await exports.buildReply(memory);
      if ("error" in reply) {
        const reasons = errorsOf(reply.faults ?? []).slice(0, ERRORS_MAX);
        return problemReply(422, `Nothing was exported: ${reply.error}.`, reasons.map(faultLine));
      }

      return streamedReply(generateDocument(reply), JSON_MEDIA);
    },
  }),
];

/** Octets of a file in one piece. It is a multiple of 3, so that only the last piece is padded. */
const PIECE_SIZE = 48 * 1024;

/** Yields the JSON of an ExportDocument. */
function* generateDocument({ head, files }: ExportFiles): Generator<string> {
  yield `${JSON.stringify(head).slice(0, -1)},"files":[`;
  for (const [i, [path, octets]] of files.entries()) {
    yield `${i === 0 ? "" : ","}{"path":${JSON.stringify(path)},"data":"`;
    for (let at = 0; at < octets.length; at += PIECE_SIZE)
      yield Buffer.from(octets.subarray(at, at + PIECE_SIZE)).toString("base64");
    yield '"}';
  }
  yield "]}";
}
