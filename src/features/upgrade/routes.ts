// SPDX-License-Identifier: Apache-2.0
/**
 * The HTTP routes that start an upgrade and report its state. In an upgrade, a running server hands
 * its sockets over to a new program.
 */
import * as z from "zod";
import { deferStrictObject } from "../../base/common/deferred-object.ts";
import { jsonReply, problemReply } from "../../runtime/http/problem.ts";
import { noQuery, one, type RouteRow, routeOf } from "../../runtime/http/route.ts";
import { UPGRADE_WAIT_SECS } from "../../state/documents/documents.ts";
import { service } from "./service.ts";

const route = routeOf(service);

const WAIT_SECS_MAX = 3600;

const path = z
  .string()
  .max(4096)
  .refine((text) => text.startsWith("/"), "is not an absolute path")
  .optional();

const upgradeQuery = deferStrictObject(() => ({
  program: path.describe(
    "Script to start, such as /opt/azimuth/bin/azimuth.mjs; only over the control socket. Default: the one that the server was started with.",
  ),
  node: path.describe(
    "Node.js that runs it, if it has none of its own; only over the control socket.",
  ),
  waitSecs: z.coerce
    .number()
    .int()
    .min(1)
    .max(WAIT_SECS_MAX)
    .default(UPGRADE_WAIT_SECS)
    .describe("Seconds to wait for the new program to become ready."),
}));

export const routes: readonly RouteRow[] = [
  route({
    id: "upgrade",
    method: "POST",
    role: "admin",
    path: "/api/v1/upgrade",
    doc: "Starts the installed program, which takes over without a lost query. The reply is sent at once; GET shows the outcome.",
    query: upgradeQuery,
    replies: [
      one("Upgrade", "The new program is being started."),
      one("Problem", "An upgrade is under way.", 409),
      one("Problem", "The path of a program is accepted only on the control socket.", 422),
    ],
    handle: (upgrades, { program = null, node = null, waitSecs }, { peer }) => {
      // Only the control socket may name a program: its users can start programs as the same user
      // anyway.
      if (peer !== null && (program ?? node) !== null) {
        return problemReply(422, "The path of a program is accepted only on the control socket.");
      }

      const begun = upgrades.begin({ program, node, waitMs: waitSecs * 1000 });
      return begun === null ? problemReply(409, "An upgrade is under way.") : jsonReply(begun);
    },
  }),
  route({
    id: "upgradeStatus",
    method: "GET",
    role: "read",
    path: "/api/v1/upgrade",
    doc: "The last upgrade from this program, or to it.",
    query: noQuery,
    replies: [one("Upgrade", "The state of the upgrade.")],
    handle: (upgrades) => jsonReply(upgrades.last()),
  }),
];
