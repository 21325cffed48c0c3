// SPDX-License-Identifier: Apache-2.0
/** Routes for latencies between clients and POPs. */
import * as z from "zod";
import { parseAddress } from "../../geo/prefix.ts";
import { pageQuery, pageReply } from "../../http/paging.ts";
import { jsonReply, problemReply } from "../../http/problem.ts";
import { list, one, type RouteRow, routeOf } from "../../http/route.ts";
import { learningRoutes, NO_POLICY, policyQuery } from "./learning-routes.ts";
import { MS_MAX } from "./passing.ts";
import { service } from "./service.ts";

const route = routeOf(service);

/** POPs in one report. */
const POPS_MAX = 16;
const PATH = "/api/v1/latencies";
const REACHABILITY_PATH = "/api/v1/reachability";

const measuredQuery = z.strictObject({
  client: z
    .string()
    .refine((text) => parseAddress(text) !== null, "is not an IP address")
    .describe("Address of the browser. Only its region is kept."),
});

const measuredFields = z.strictObject({
  latencies: z
    .array(
      z.strictObject({
        pop: z.string().max(255).describe("Id of the POP, or `pool/endpoint` of a CDN."),
        ms: z.number().positive().max(MS_MAX).describe("Time from request to response."),
      }),
    )
    .max(POPS_MAX)
    .describe("What the browser has measured. It may be empty if there is a name."),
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
});

const measuredBody = measuredFields.refine(
  ({ latencies, name }) => latencies.length > 0 || name !== undefined,
  "has neither latencies nor a name",
);

const reachabilityDocument = {
  name: "Reachability",
  shape: z.looseObject({
    map: z.string(),
    region: z.string(),
    destination: z.string().describe("Id of the POP, or `pool/endpoint` of a CDN."),
    networks: z.number().int().describe("Client networks in the result, at most 64."),
    samples: z
      .number()
      .int()
      .describe("Measurements in the result, at most three from each network."),
    failureRatio: z.number().describe("Fraction of the networks that fail."),
    state: z
      .enum(["serves", "left out", "held back"])
      .describe(
        "left out: the region's clients are not sent there. held back: it should be left out, but still serves because `popsMax` or `regionsMaxRatio` is reached, or because it shares pool and POP with endpoints that are reached.",
      ),
  }),
};

const targetsDocument = {
  name: "LatencyTargets",
  shape: z.looseObject({ pops: z.array(z.string()).describe("Ids of at most four POPs.") }),
};

export const routes: readonly RouteRow[] = [
  ...learningRoutes,
  route({
    id: "getLatencyTargets",
    method: "GET",
    role: "report",
    path: `${PATH}/targets`,
    doc: "The POPs that a browser should measure.",
    query: policyQuery.extend(measuredQuery.shape),
    replies: [one(targetsDocument, "The POPs."), one("Problem", NO_POLICY, 404)],
    handle(latency, { client, policy }) {
      const pops = latency.targets(client, policy);
      return pops === null ? problemReply(404, NO_POLICY) : jsonReply({ pops });
    },
  }),
  route({
    id: "listLatencies",
    method: "GET",
    role: "read",
    path: PATH,
    doc: "Latencies between regions and POPs that browsers, agents and probes have measured.",
    query: pageQuery,
    replies: [list("Latency", "The latencies.")],
    handle: (latency, page) =>
      pageReply(
        latency.latencies(),
        ({ map, region, pop, source }) => `${map} ${region} ${pop} ${source}`,
        page,
        PATH,
      ),
  }),
  route({
    id: "listReachability",
    method: "GET",
    role: "read",
    path: REACHABILITY_PATH,
    doc: "How well the browsers of each region reach POPs and CDNs, and which of these are left out.",
    query: pageQuery,
    replies: [list(reachabilityDocument, "The pairs of region and POP or CDN.")],
    handle: (latency, page) =>
      pageReply(
        latency.reachability(),
        ({ map, region, destination }) => `${map} ${region} ${destination}`,
        page,
        REACHABILITY_PATH,
      ),
  }),
  route({
    id: "reportLatencies",
    method: "POST",
    // The caller names the client, so one caller can speak for all networks of a region.
    role: "report",
    path: PATH,
    doc: "Reports what a browser has measured. The web server that serves the page sends it on.",
    query: measuredQuery,
    body: measuredBody,
    replies: [
      one("Condition", "The report was received."),
      one("Problem", "None of the POPs exists.", 404),
      one("Problem", "A latency is physically impossible. The report is ignored.", 422),
    ],
    handle(latency, { client }, _, { reachability, ...report }) {
      const outcome = latency.measured(client, { ...report, failed: reachability?.failed });
      if (outcome === "taken") return jsonReply({ ok: true, reasons: [] });
      return outcome === "unknown"
        ? problemReply(404, "None of these POPs exists.")
        : problemReply(
            422,
            "A latency is below the travel time of light from this client to the POP.",
          );
    },
  }),
];
