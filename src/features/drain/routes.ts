// SPDX-License-Identifier: Apache-2.0
/** Routes that drain POPs, pools and endpoints, or force them up or down. */

import * as z from "zod";
import { deferStrictObject } from "../../base/common/deferred-object.ts";
import { digestTag } from "../../runtime/http/condition.ts";
import { fieldReply, jsonReply, problemReply, type Reply } from "../../runtime/http/problem.ts";
import { CHANGED, list, noQuery, one, type RouteRow, routeOf } from "../../runtime/http/route.ts";
import { scopeField } from "../../state/documents/survey.ts";
import {
  DURATION_WORDS,
  FORCED_MS_MAX,
  parseDuration,
  parseRate,
  RATE_WORDS,
} from "../../steering/planning/forced-durations.ts";
import {
  AUTHOR_MAX,
  type ForcedAction,
  type ForcedOrder,
  forcedActions,
  isPlainText,
  REASON_MAX,
} from "../../steering/planning/forced-order.ts";
import { isSubjectOrAddress } from "../../steering/planning/forced-subjects.ts";
import { type DrainService, service } from "./service.ts";

const route = routeOf(service);

const flagQuery = z.enum(["true", "false"]).default("false");

const endForcedQuery = deferStrictObject(() => ({
  subject: z
    .string()
    .refine(isSubjectOrAddress, "is not a POP, pool or endpoint")
    .describe(
      "Such as `fra` or `edge/fra1`, or an IP address for its endpoints in all pools. If a POP and a pool have the same id, write `pop:fra` or `pool:fra`.",
    ),
  author: z
    .string()
    .max(AUTHOR_MAX)
    .refine(isPlainText, "has control characters")
    .default("")
    .describe(
      "Name of the person or program that makes the change. Over TCP the address of the client is added.",
    ),
  force: flagQuery.describe(
    "Make the change even if it leaves some clients without an endpoint in service.",
  ),
  dryRun: flagQuery.describe("Change nothing, only return what would change."),
  scope: scopeField.describe(
    "With `dryRun`: `cluster` predicts with the queries of all servers and followers.",
  ),
}));

/** Only `force auto` can end all states at once. */
const autoQuery = endForcedQuery.extend({
  subject: endForcedQuery.shape.subject.optional(),
  all: flagQuery.describe(
    "End every state that a command has forced. Not together with `subject`.",
  ),
});

/**
 * Options for a time in ISO 8601: it may have a UTC offset, and a malformed one skips the later
 * checks.
 */
const TIME = { offset: true, abort: true, error: "is not a time such as 2027-01-31T18:00:00Z" };

const forcedQuery = endForcedQuery.extend({
  for: z
    .string()
    .refine((text) => parseDuration(text) !== null, `is not a duration ${DURATION_WORDS}`)
    .optional()
    .describe(
      "Duration, such as 90s, 15m, 2h, 1d or 1h30m. Without it, a new state does not expire.",
    ),
  reason: z
    .string()
    .max(REASON_MAX)
    .refine(isPlainText, "has control characters")
    .default("")
    .describe("Reason, which is shown together with the state."),
  until: z.iso
    .datetime(TIME)
    .refine((text) => {
      const ms = Date.parse(text) - Date.now();
      return ms > 0 && ms <= FORCED_MS_MAX;
    }, "is not within the next 366 days")
    .optional()
    .describe("The end as a time in ISO 8601, in place of `for`."),
  replace: flagQuery.describe(
    "If the subject already has this state, discard its expiry and reason instead of keeping them.",
  ),
});

const drainQuery = forcedQuery.extend({
  rate: z
    .string()
    .refine((text) => parseRate(text) !== null, `is not a rate ${RATE_WORDS}`)
    .optional()
    .describe("Clients leave gradually, such as 5%/min or 20%/h. Without it, they leave at once."),
  emptyAt: z.iso
    .datetime(TIME)
    .refine((text) => Date.parse(text) >= 0, "is before 1970")
    .optional()
    .describe("With `rate`: continues a drain whose last clients leave, or left, at this time."),
});

type OrderParameters = Partial<z.infer<typeof drainQuery>>;

function parseOrderParameters({
  for: duration,
  until,
  rate,
  emptyAt,
  reason = "",
  replace,
}: OrderParameters) {
  return {
    forMs: duration === undefined ? null : parseDuration(duration),
    ...(until === undefined ? {} : { untilMs: Date.parse(until) }),
    ...(rate === undefined ? {} : { leaveMs: parseRate(rate)! }),
    ...(emptyAt === undefined ? {} : { emptyAtMs: Date.parse(emptyAt) }),
    ...(replace === "true" ? { replaces: true } : {}),
    reason,
  } satisfies Partial<ForcedOrder>;
}

function refuseConflictingParameters({
  for: duration,
  until,
  rate,
  emptyAt,
}: OrderParameters): Reply | null {
  if (duration !== undefined && until !== undefined) {
    return fieldReply("until", "Give either for or until, not both.");
  }
  const lacksRate = emptyAt !== undefined && rate === undefined;
  return lacksRate ? fieldReply("emptyAt", "emptyAt needs a rate.") : null;
}

export const routes: readonly RouteRow[] = [
  route({
    id: "listForced",
    tagOf: forcedTag,
    method: "GET",
    role: "read",
    path: "/api/v1/forced",
    doc: "POPs, pools and endpoints that a command or the configuration has drained or forced up or down.",
    query: noQuery,
    replies: [list("ForcedState", "The forced states.")],
    handle: (drains) => jsonReply(drains.forced()),
  }),
  ...forcedActions.map(buildForcedRoute),
];

/** Builds the route of one action, which sets or ends a forced state. */
function buildForcedRoute(action: ForcedAction): RouteRow {
  // The id and the description of each action's route.
  const rows = {
    drain: ["drain", "Takes a POP, a pool or an endpoint out of service. It gets no new clients."],
    undrain: ["undrain", "Ends a drain."],
    down: ["forceDown", "Forces a POP, a pool or an endpoint down, regardless of its probes."],
    up: ["forceUp", "Forces a POP, a pool or an endpoint up, regardless of its probes."],
    auto: ["forceAuto", "Ends any forced state. The probes decide again."],
    resume: [
      "resume",
      "Returns recovered endpoints to service without further delay (`manualResume`, `failbackDelaySecs`).",
    ],
  } as const;
  const [id, doc] = rows[action];
  const queries = { drain: drainQuery, down: forcedQuery, up: forcedQuery, auto: autoQuery };

  return route({
    id,
    tagOf: forcedTag,
    method: "POST",
    role: "operate",
    path: `/api/v1/forced/${action}`,
    doc,
    query: action in queries ? queries[action as keyof typeof queries] : endForcedQuery,
    replies: [
      one("ForcedResult", "The state is in force. With `dryRun`, this is what would change."),
      one("Problem", "There is no POP, pool or endpoint with this name.", 404),
      CHANGED,
      one("Problem", "The request was refused, see `reasons`. Nothing has changed.", 422),
    ],
    handle: async (drains, query, { peer, caller }) => {
      const refusal = refuseConflictingParameters(query as OrderParameters);
      if (refusal !== null) return refusal;

      const { subject = null, all = "false" } = query as Partial<z.infer<typeof autoQuery>>;
      // Exactly one of `subject` and `all` must be given.
      if ((subject === null) !== (all === "true")) {
        return fieldReply("subject", "Give either subject or all=true, not both.");
      }

      // The name that the client gives is shown beside its verified identity: the authenticated
      // caller and the address of the peer. If one of the two is missing, the other stands alone.
      const identity = [caller, peer ?? ""].filter((part) => part !== "").join(", ");
      const name = query.author === "" ? "an unnamed user" : query.author;
      let author = name;
      if (identity !== "") author = query.author === "" ? identity : `${name} (${identity})`;

      // A dry run takes a moment, so its ETag is computed first: it must not be that of states that
      // the run has not seen.
      const tagged = query.dryRun === "true" && { headers: { etag: forcedTag(drains) } };
      const before = action === "auto" ? drains.forced() : [];
      const outcome = await drains.force({
        action,
        subject,
        ...parseOrderParameters(query as OrderParameters),
        author,
        force: query.force === "true",
        dryRun: query.dryRun === "true",
        ...(query.scope === "cluster" && { scope: query.scope }),
      });

      if ("result" in outcome) {
        const { result } = outcome;
        const ended = before.find((row) => row.subject === result.subject && row.source === "verb");
        return {
          ...jsonReply(result),
          ...tagged,
          ...(ended && { audited: { ended: ended.state } }),
        };
      }
      // A refusal that ends with a question gets no full stop.
      const detail = outcome.refusal.endsWith("?") ? outcome.refusal : `${outcome.refusal}.`;
      if (!outcome.unknown) return problemReply(422, detail, outcome.reasons);
      return problemReply(404, detail, outcome.reasons, [{ field: "subject", detail }]);
    },
  });
}

function forcedTag(drains: DrainService): string {
  return digestTag(drains.forced());
}
