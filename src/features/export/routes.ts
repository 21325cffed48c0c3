// SPDX-License-Identifier: Apache-2.0
/**
 * The API route of the export. Its reply has all zones and the text of the configuration, so it
 * needs the role `admin`, which may also read revisions. Tokens that are limited by `rights` cannot
 * use it.
 */
import { errorsOf } from "../../base/common/faults.ts";
import { faultLine } from "../../reconciler/desired/unserved-text.ts";
import { JSON_MEDIA, problemReply } from "../../runtime/http/problem.ts";
import { ERRORS_MAX, noQuery, one, type RouteRow, routeOf } from "../../runtime/http/route.ts";
import { exportShape } from "./document.ts";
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
    async handle(exports) {
      const reply = await exports.buildReply();
      if ("error" in reply) {
        const reasons = errorsOf(reply.faults ?? []).slice(0, ERRORS_MAX);
        return problemReply(422, `Nothing was exported: ${reply.error}.`, reasons.map(faultLine));
      }

      return {
        status: 200,
        media: JSON_MEDIA,
        body: "",
        pieces: reply.pieces,
        // Only gRPC needs the parsed document, so it is parsed on demand.
        get document() {
          return JSON.parse(reply.pieces.join(""));
        },
      };
    },
  }),
];
