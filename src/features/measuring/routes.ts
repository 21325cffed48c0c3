// SPDX-License-Identifier: Apache-2.0
/** The route for the reports of browsers. */
import * as z from "zod";
import { deferStrictObject } from "../../base/common/deferred-object.ts";
import { jsonReply, problemReply } from "../../runtime/http/problem.ts";
import { one, type RouteRow, routeOf } from "../../runtime/http/route.ts";
import { MS_MAX } from "../latency/passing.ts";
import { measuredQuery, PATH } from "../latency/routes.ts";
import { service as latencyService } from "../latency/service.ts";
import { service } from "./service.ts";

/** POPs in one report. */
const POPS_MAX = 16;

const measuredFields = deferStrictObject(() => ({
  latencies: z
    .array(
      z.strictObject({
        pop: z.string().max(255).describe("Id of the POP, or `pool/endpoint` of a CDN."),
        ms: z.number().positive().max(MS_MAX).describe("Time from request to response."),
      }),
    )
    .max(POPS_MAX)
    .describe("What the browser has measured. It may be empty if there is `name` or `blocked`."),
  name: z
    .string()
    .regex(/^u-[a-z0-9]{8,61}$/)
    .optional()
    .describe("First label of the name that the browser looked up."),
  // An object, because gRPC cannot tell an empty list from none.
  reachability: z
    .strictObject({
      failed: z
        .array(z.string().max(255))
        .max(POPS_MAX)
        .describe("POPs and CDNs that it has tried and could not reach."),
    })
    .optional()
    .describe(
      "Give it only if the report lists every POP and CDN that failed. Without it, only the latencies are used.",
    ),
  blocked: z
    .array(z.string().max(255))
    .max(POPS_MAX)
    .optional()
    .describe(
      "POPs and CDNs that the page may not request, as by its Content Security Policy. They are shown as a trouble, and move no clients.",
    ),
}));

const measuredBody = measuredFields.refine(
  ({ latencies, name, blocked = [] }) =>
    latencies.length + blocked.length > 0 || name !== undefined,
  "has neither latencies nor a name",
);

const reportRoute = routeOf(service)({
  id: "reportLatencies",
  method: "POST",
  // A role is required because the caller names the client, and so could report for all networks of
  // a region.
  role: "report",
  path: PATH,
  doc: "Reports what a browser has measured. The web server that serves the page sends it on.",
  query: measuredQuery,
  body: measuredBody,
  replies: [
    one("Condition", "The report was received. `reasons` names POPs in it that do not exist."),
    one("Problem", "None of the POPs exists.", 404),
    one("Problem", "A latency is physically impossible. The report is ignored.", 422),
  ],
  handle(measuring, { client }, _, { latencies, name, reachability, blocked = [] }) {
    if (blocked.length > 0) measuring.takeBlocked(blocked);
    if (latencies.length === 0 && name === undefined) return jsonReply({ ok: true, reasons: [] });

    const report = { latencies, name, failed: reachability?.failed };
    const { outcome, unknown } = measuring.takeReport(client, report);
    const reasons = unknown.map((pop) => `There is no POP ${JSON.stringify(pop)}.`);
    if (outcome === "taken") return jsonReply({ ok: true, reasons });
    if (outcome === "unknown") return problemReply(404, "None of these POPs exists.");
    return problemReply(
      422,
      "A latency is below the travel time of light from this client to the POP.",
    );
  },
});

// OpenAPI groups operations by service, and generated clients expect this one among those of the
// latency service.
export const routes: readonly RouteRow[] = [{ ...reportRoute, service: latencyService.name }];
