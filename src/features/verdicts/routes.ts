// SPDX-License-Identifier: Apache-2.0
/** Routes for the verdicts of `push` probes. */
import * as z from "zod";
import { deferLooseObject, deferStrictObject } from "../../base/common/deferred-object.ts";
import { pageQuery, pageReply } from "../../runtime/http/paging.ts";
import { jsonReply, problemReply } from "../../runtime/http/problem.ts";
import {
  errorsReply,
  list,
  noQuery,
  one,
  type RouteRow,
  routeOf,
} from "../../runtime/http/route.ts";
import { normaliseVerdictSubject, type Verdict } from "../../steering/health/outside.ts";
import { DURATION_WORDS, parseDuration } from "../../steering/planning/forced-durations.ts";
import { isPlainText, REASON_MAX } from "../../steering/planning/forced-order.ts";
import { service } from "./service.ts";

const route = routeOf(service);

const PATH = "/api/v1/verdicts";
const VERDICTS_MAX = 10_000;
const UNMATCHED_MAX = 100;

const subject = z
  .string()
  .describe(
    "`pool/endpoint`, an address, or the name that is the `host` or `target` of endpoints.",
  );

const body = deferStrictObject(() => ({
  verdicts: z
    .array(
      z.strictObject({
        subject,
        state: z.enum(["up", "down", "none"]).describe("`none` cancels a verdict early."),
        reason: z
          .string()
          .max(REASON_MAX)
          .refine(isPlainText, "has control characters")
          .default("")
          .describe("Shown with the status of the endpoint."),
      }),
    )
    .min(1)
    .max(VERDICTS_MAX)
    .describe("Verdicts about other subjects stay as they are."),
  for: z
    .string()
    .refine((text) => parseDuration(text) !== null, `is not a duration ${DURATION_WORDS}`)
    .default("5m")
    .describe("The lease: after this time the verdicts expire, unless they are sent again."),
}));

const verdictDocument = {
  name: "Verdict",
  shape: deferLooseObject(() => ({
    probe: z.string(),
    subject,
    state: z.enum(["up", "down"]),
    reason: z.string(),
    by: z.string().describe("The token or certificate that has sent it; empty for none."),
    until: z.string().describe("End of the lease, ISO 8601."),
  })),
};

const resultDocument = {
  name: "VerdictsTaken",
  shape: deferLooseObject(() => ({
    changed: z.number().int().describe("Verdicts whose state has changed."),
    unmatched: z
      .array(z.string())
      .describe("Subjects that no endpoint with this probe has at the moment; the first hundred."),
    absent: z
      .array(z.string())
      .describe("Servers that are unreachable or late. They get the change later."),
    late: z
      .array(z.string())
      .optional()
      .describe("Those of `absent` that are connected, and only slow."),
  })),
};

export const routes: readonly RouteRow[] = [
  route({
    id: "listVerdicts",
    method: "GET",
    role: "read",
    path: PATH,
    doc: "The verdicts that were sent by API and have not expired.",
    query: pageQuery,
    replies: [list(verdictDocument, "The verdicts.")],
    handle: (verdicts, page) =>
      pageReply(verdicts.list(), (row) => `${row.probe} ${row.subject}`, page, PATH),
  }),
  route({
    id: "sendVerdicts",
    needsMember: true,
    isPassedOn: true,
    method: "POST",
    role: "verdicts",
    path: `${PATH}/:probe`,
    params: { probe: "Id of a probe of the kind `push`." },
    doc: "Reports endpoints as up or down for some time, on all servers of a cluster. The role `operate` may do it too.",
    query: noQuery,
    body,
    replies: [
      one(resultDocument, "The verdicts are in force."),
      one("Problem", "There is no such probe.", 404),
      one(
        "Problem",
        "Nothing can be changed at the moment. Try again, or use another server.",
        503,
      ),
    ],
    async handle(verdictService, _, { params: { probe = "" }, caller: by }, body) {
      if (!verdictService.hasProbe(probe)) {
        return problemReply(404, `There is no probe ${JSON.stringify(probe)} of the kind push.`);
      }

      const verdicts = new Map<string, Verdict | null>();
      // Fills `verdicts`, and collects the errors. A null verdict cancels the stored one.
      const errors = body.verdicts.flatMap(({ state, reason, subject: text }, i) => {
        const field = `verdicts.${i}.subject`;
        const parsedSubject = normaliseVerdictSubject(text);
        if (parsedSubject === null)
          return { field, detail: "is not a pool/endpoint, address or host name" };
        if (verdicts.has(parsedSubject)) return { field, detail: "is in the list twice" };
        verdicts.set(parsedSubject, state === "none" ? null : { state, reason });
        return [];
      });
      if (errors.length > 0) return errorsReply("The body is not valid.", errors);

      const result = await verdictService.send({
        probe,
        verdicts,
        forMs: parseDuration(body.for)!,
        by,
      });
      if ("refusal" in result) return problemReply(503, `${result.refusal}.`);
      const reply = jsonReply({ ...result, unmatched: result.unmatched.slice(0, UNMATCHED_MAX) });
      // Mere renewals are frequent, so they are marked as routine, and not logged.
      return result.changed === 0 ? { ...reply, isRoutine: true } : reply;
    },
  }),
];
