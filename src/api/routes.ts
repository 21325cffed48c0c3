// SPDX-License-Identifier: Apache-2.0
/**
 * The routes, one row each: the server, the OpenAPI document and its tests are made from them.
 *
 * The handler of a row gets a view and a checked query and returns a reply. It does not depend on
 * the HTTP server, so everything about a route is in one place, and tests can call it without a
 * socket.
 */
import * as z from "zod";
import { type Condition, type ZoneAction, zoneActions } from "../control/documents.ts";
import {
  AUTHOR_MAX,
  DURATION_WORDS,
  type ForcedAction,
  forcedActions,
  isPlainText,
  parseDuration,
  parseRate,
  parseSubject,
  RATE_WORDS,
  REASON_MAX,
} from "../control/forced-order.ts";
import { typeNumber } from "../dns/iana.ts";
import { isNameText, lowerName, nameFromText, nameToText } from "../dns/names.ts";
import { acmeRoutes } from "../features/acme/routes.ts";
import { anycastRoutes } from "../features/anycast/routes.ts";
import { clusterRoutes } from "../features/cluster/routes.ts";
import { databaseRoutes } from "../features/databases/routes.ts";
import { latencyRoutes } from "../features/latency/routes.ts";
import { overviewRoutes } from "../features/overview/routes.ts";
import { redirectRoutes } from "../features/redirect/routes.ts";
import { upgradeRoutes } from "../features/upgrade/routes.ts";
import { recordRoutes, zoneFileReply } from "../features/zones/routes.ts";
import { parseAddress, parsePrefix } from "../geo/prefix.ts";
import { digestTag } from "../http/condition.ts";
import { pageQuery, pageReply } from "../http/paging.ts";
import { fieldReply, jsonReply, problemReply, type Reply, textReply } from "../http/problem.ts";
import {
  CHANGED,
  list,
  noQuery,
  one,
  type RouteRequest,
  type RouteRow,
  route,
} from "../http/route.ts";
import type { ControlView } from "../http/view.ts";
import { PASSER_BY } from "./access.ts";

/** The newest this many, unless the query says otherwise: two screens. */
const TRANSITIONS_DEFAULT = 100;
/** As many as the ring of transitions keeps. */
const TRANSITIONS_MAX = 4096;
/** An escape of a master file writes each of 255 octets with four characters. */
const NAME_TEXT_MAX = 1020;

export const METRICS_MEDIA = "text/plain; version=0.0.4; charset=utf-8";
export const PLAIN_MEDIA = "text/plain";

const limitQuery = z.strictObject({
  limit: z.coerce
    .number()
    .int()
    .min(1)
    .max(TRANSITIONS_MAX)
    .default(TRANSITIONS_DEFAULT)
    .describe("Number of entries to return, the newest ones."),
});

const transitionsQuery = limitQuery.extend({
  after: z.coerce
    .number()
    .int()
    .nonnegative()
    .default(0)
    .describe("Only entries with a larger `sequence` than this."),
});

const explainQuery = z.strictObject({
  name: z
    .string()
    .max(NAME_TEXT_MAX)
    .refine(isNameText, "is not a domain name")
    .describe("Domain name; the final dot may be left out."),
  type: z
    .string()
    .refine((text) => typeNumber(text) >= 0, "is not an RR type")
    .default("A")
    .describe("Mnemonic of an RR type, or TYPEnnn."),
  client: z
    .string()
    .refine((text) => parseAddress(text) !== null, "is not an IP address")
    .default("127.0.0.1")
    .describe("Address of the resolver, or of the client if it asks directly."),
  subnet: z
    .string()
    .refine((text) => text === "" || typeof parsePrefix(text) !== "string", "is not a network")
    .default("")
    .describe("Client subnet of the query (RFC 7871), such as 192.0.2.0/24."),
  transport: z.enum(["udp", "tcp"]).default("udp").describe("Transport of the query."),
});

const selectQuery = z.strictObject({
  name: explainQuery.shape.name,
  type: z
    .string()
    .refine((text) => text === "" || typeNumber(text) >= 0, "is not an RR type")
    .default("")
    .describe("Mnemonic of an RR type, or TYPEnnn. A or AAAA if not given."),
  client: z
    .string()
    .refine((text) => parseAddress(text) !== null, "is not an IP address")
    .describe("Address of the client."),
});

const figureQuery = z.coerce.number().nonnegative().max(1e15);

const loadQuery = z.strictObject({
  endpoint: z
    .string()
    .max(255)
    .describe(
      "Endpoint that reports, such as `www/fra1`; its pool has a source with `format: push`.",
    ),
  load: figureQuery.describe("How busy it is, in the unit of `capacity`."),
  capacity: figureQuery.optional().describe("How much it can take; not needed if configured."),
  draining: z.enum(["true", "false"]).default("false").describe("Whether it wants no new clients."),
});

const loadBody = z.strictObject({
  latencies: z
    .strictObject({
      at: z.number().describe("When they were measured: UNIX time, milliseconds."),
      ms: z
        .record(z.string().max(64), z.number().positive().max(10_000))
        .describe("Round trip by client network, such as `192.0.2.0/24`."),
    })
    .optional()
    .describe("Latencies between the endpoint and its clients."),
});

const flagQuery = z.enum(["true", "false"]).default("false");

const endForcedQuery = z.strictObject({
  subject: z
    .string()
    .refine((text) => parseSubject(text) !== null, "is not a POP, pool or endpoint")
    .describe(
      "Such as `fra` or `edge/fra1`. If a POP and a pool have the same id, write `pop:fra` or `pool:fra`.",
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
});

/** `force auto` alone can end everything at once. */
const autoQuery = endForcedQuery.extend({
  subject: endForcedQuery.shape.subject.optional(),
  all: flagQuery.describe(
    "End every state that a command has forced. Not together with `subject`.",
  ),
});

const forcedQuery = endForcedQuery.extend({
  for: z
    .string()
    .refine((text) => parseDuration(text) !== null, `is not a duration ${DURATION_WORDS}`)
    .optional()
    .describe("Duration, such as 90s, 15m, 2h, 1d or 1h30m. Without it, a new state has no end."),
  reason: z
    .string()
    .max(REASON_MAX)
    .refine(isPlainText, "has control characters")
    .default("")
    .describe("Reason, which is shown together with the state."),
});

const drainQuery = forcedQuery.extend({
  rate: z
    .string()
    .refine((text) => parseRate(text) !== null, `is not a rate ${RATE_WORDS}`)
    .optional()
    .describe("Clients leave bit by bit, such as 5%/min or 20%/h. Without it, they leave at once."),
});

export const routes: readonly RouteRow[] = [
  route({
    id: "getMetrics",
    method: "GET",
    role: "read",
    openAs: "metrics",
    path: "/metrics",
    doc: "Metrics in the text format of Prometheus, version 0.0.4.",
    query: noQuery,
    replies: [{ status: 200, doc: "The metrics.", body: METRICS_MEDIA }],
    handle: (view) => textReply(view.metrics(), 200, METRICS_MEDIA),
  }),
  route({
    id: "getHealth",
    method: "GET",
    role: "read",
    openAs: "health",
    path: "/healthz",
    doc: "Whether the process works. If it does not, restart it.",
    query: noQuery,
    replies: [one("Condition", "It works."), one("Condition", "It does not work.", 503)],
    handle: (view, _, request) => conditionReply(view.live(), request),
  }),
  route({
    id: "getReadiness",
    method: "GET",
    role: "read",
    openAs: "health",
    path: "/readyz",
    doc: "Whether the server is ready for traffic. If it is not, withdraw its address.",
    query: noQuery,
    replies: [one("Condition", "It is ready."), one("Condition", "It is not ready.", 503)],
    handle: (view, _, request) => conditionReply(view.ready(), request),
  }),
  route({
    id: "getStatus",
    method: "GET",
    role: "read",
    path: "/api/v1/status",
    doc: "Version, table in force, threads, and errors of the last reload.",
    query: noQuery,
    replies: [one("Status", "The status.")],
    handle: (view) => jsonReply({ ...view.status(), live: view.live(), ready: view.ready() }),
  }),
  route({
    id: "listZones",
    method: "GET",
    role: "read",
    path: "/api/v1/zones",
    doc: "All zones, with serial and state.",
    query: pageQuery,
    replies: [list("Zone", "The zones.")],
    handle: (view, page) => pageReply(view.zones(), ({ zone }) => zone, page, "/api/v1/zones"),
  }),
  route({
    id: "getZone",
    method: "GET",
    role: "read",
    path: "/api/v1/zones/:zone",
    doc: "One zone.",
    params: { zone: "Name of the zone; the final dot may be left out." },
    query: noQuery,
    replies: [one("Zone", "The zone."), one("Problem", "There is no such zone.", 404)],
    handle: (view, _, request) => zoneReply(view, request.params["zone"] ?? ""),
  }),
  route({
    id: "getZoneFile",
    method: "GET",
    role: "read",
    path: "/api/v1/zones/:zone/file",
    doc: "The records that are served, as a master file. Steered names are comments in it.",
    params: { zone: "Name of the zone; the final dot may be left out." },
    query: noQuery,
    replies: [
      { status: 200, doc: "The master file.", body: PLAIN_MEDIA },
      one("Problem", "There is no such zone, or it has no data.", 404),
    ],
    handle: (view, _, request) => zoneFileReply(view, request.params["zone"] ?? ""),
  }),
  ...zoneActions.map(zoneActionRoute),
  ...recordRoutes,
  ...acmeRoutes,
  route({
    id: "listEndpoints",
    method: "GET",
    role: "read",
    path: "/api/v1/endpoints",
    doc: "All endpoints, with the probe result of each address.",
    query: pageQuery,
    replies: [list("Endpoint", "The endpoints.")],
    handle: (view, page) =>
      pageReply(view.endpoints(), ({ endpoint }) => endpoint, page, "/api/v1/endpoints"),
  }),
  ...overviewRoutes,
  route({
    id: "listForced",
    tagOf: forcedTag,
    method: "GET",
    role: "read",
    path: "/api/v1/forced",
    doc: "POPs, pools and endpoints that a command or the configuration has drained or forced up or down.",
    query: noQuery,
    replies: [list("ForcedState", "The forced states.")],
    handle: (view) => jsonReply(view.forced()),
  }),
  ...forcedActions.map(forcedRoute),
  route({
    id: "listTransitions",
    method: "GET",
    role: "read",
    path: "/api/v1/transitions",
    doc: "The last changes of state with time and reason, oldest first.",
    query: transitionsQuery,
    replies: [list("Transition", "The transitions.")],
    handle: (view, { limit, after }) => jsonReply(view.transitions(limit, after)),
  }),
  route({
    id: "listAudit",
    method: "GET",
    role: "operate",
    path: "/api/v1/audit",
    doc: "The last changes over the API and the control socket: who, from where, what and the result. Oldest first.",
    query: limitQuery,
    replies: [list("AuditEntry", "The changes.")],
    handle: (view, { limit }) => jsonReply(view.audit(limit)),
  }),
  route({
    id: "explain",
    method: "GET",
    role: "read",
    path: "/api/v1/explain",
    doc: "The answer that a client would get now, and the reason for it.",
    query: explainQuery,
    replies: [one("Explanation", "The answer and its explanation.")],
    handle: (view, query) => {
      const told = view.explain(query);
      return "error" in told ? problemReply(400, told.error) : jsonReply(told);
    },
  }),
  route({
    id: "reportLoad",
    role: "operate",
    method: "POST",
    path: "/api/v1/load",
    doc: "Reports the load of an endpoint that cannot be asked for it, for example behind NAT.",
    query: loadQuery,
    body: loadBody,
    replies: [
      one("Condition", "The report has arrived. `azimuth endpoints` shows whether it is accepted."),
      one("Problem", "No endpoint with this name sends its load.", 404),
    ],
    handle: (view, { endpoint, load, capacity = null, draining }, _, { latencies }) => {
      const figures = {
        ...{ load, capacity, ageMs: null, draining: draining === "true" },
        ...(latencies === undefined
          ? {}
          : { latencies: { at: latencies.at, networks: Object.entries(latencies.ms) } }),
      };
      if (view.reportLoad(endpoint, figures)) return jsonReply({ ok: true, reasons: [] });
      const detail = `There is no endpoint ${endpoint} whose pool has a source of load with format: push.`;
      return problemReply(404, detail);
    },
  }),
  route({
    id: "select",
    method: "GET",
    role: "read",
    path: "/api/v1/select",
    doc: "The endpoints that a client would get now, in the order of the answer. For applications that choose a server themselves.",
    query: selectQuery,
    replies: [
      one("Selection", "The endpoints, with their addresses, and their records of the type."),
      one("Problem", "The name is not steered, or has no endpoint for this client.", 404),
    ],
    handle: (view, { name, client, type }) => {
      const found = view.select(name, client, type);
      if (found !== null && found.endpoints.length > 0) return jsonReply(found);
      const types = type === "" ? "A or AAAA" : type;
      const why = found === null ? `is not steered for ${types}` : `has no endpoint for ${client}`;
      return problemReply(404, `${name} ${why}.`);
    },
  }),
  ...redirectRoutes,
  ...latencyRoutes,
  ...anycastRoutes,
  ...databaseRoutes,
  ...clusterRoutes,
  route({
    id: "stop",
    method: "POST",
    role: "admin",
    path: "/api/v1/stop",
    // Whoever may use the socket may send signals too; loopback is open to every user.
    // With a state folder that cannot be written there is no socket: a signal is left.
    otherwise: () =>
      `The server can also be stopped over its control socket, or by SIGTERM to process ${process.pid}.`,
    doc: "Stops the server. It sends the answers in progress and saves its table.",
    query: noQuery,
    replies: [one("Condition", "The server is stopping.")],
    handle: (view) => {
      view.stop();
      return jsonReply({ ok: true, reasons: [] });
    },
  }),
  ...upgradeRoutes,
  route({
    id: "reload",
    method: "POST",
    role: "operate",
    path: "/api/v1/reload",
    doc: "Reads the configuration and the zone files again. The reply is sent when they are in force or refused.",
    query: noQuery,
    replies: [
      one("Condition", "Everything is in force."),
      one(
        "Problem",
        "Something was refused, see `reasons`. Its previous version stays in service.",
        422,
      ),
    ],
    handle: async (view) => {
      const done = await view.reload();
      if (done.ok) return jsonReply(done);
      const detail = done.inForce
        ? "The configuration is in force, but some of its files cannot be used. Their previous versions stay in service."
        : "The configuration was refused. The previous one stays in service.";
      return problemReply(422, detail, done.reasons);
    },
  }),
];

/** One route for each thing that can be asked of a zone. */
function zoneActionRoute(action: ZoneAction): RouteRow {
  const docs = {
    reload: "Reads the file of the zone again. The reply is sent when it is in force or refused.",
    refresh: "Compares the serial with the primaries now, and fetches the zone if theirs is newer.",
    retransfer: "Fetches the whole zone from a primary now.",
    notify: "Sends a NOTIFY to the secondaries of the zone now.",
    flush:
      "Writes the accepted updates of the zone to its file. The reply is sent when that is done or refused.",
  } as const;
  return route({
    id: `${action}Zone`,
    tagOf: zoneTag,
    method: "POST",
    role: "operate",
    path: `/api/v1/zones/:zone/${action}`,
    doc: docs[action],
    params: { zone: "Name of the zone; the final dot may be left out." },
    query: noQuery,
    replies: [
      one("Condition", "The action is done, or has started."),
      one("Problem", "There is no such zone.", 404),
      CHANGED,
      one("Problem", "The action failed, see `reasons`. The zone is served as before.", 422),
    ],
    handle: async (view, _, request) => {
      const text = request.params["zone"] ?? "";
      const name = nameFromText(text);
      if (name === null) return fieldReply("zone", `${JSON.stringify(text)} is not a domain name.`);
      const done = await view.zoneAction(nameToText(lowerName(name)), action);
      if (done === null) return problemReply(404, `There is no zone ${text}.`);
      if (done.ok) return jsonReply(done);
      return problemReply(422, `The ${action} of ${text} was not carried out.`, done.reasons);
    },
  });
}

/** One route for each way to force something, or to end that. */
function forcedRoute(action: ForcedAction): RouteRow {
  const rows = {
    drain: ["drain", "Takes a POP, a pool or an endpoint out of service. It gets no new clients."],
    undrain: ["undrain", "Ends a drain."],
    down: ["forceDown", "Forces a POP, a pool or an endpoint down, whatever its probes say."],
    up: ["forceUp", "Forces a POP, a pool or an endpoint up, whatever its probes say."],
    auto: ["forceAuto", "Ends any forced state. The probes decide again."],
    resume: [
      "resume",
      "Lets endpoints have clients again that wait for it after a failure (`manualResume`, `failbackDelaySecs`).",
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
    handle: async (view, query, { peer, caller }) => {
      const { for: duration, reason = "", rate } = query as Partial<z.infer<typeof drainQuery>>;
      const { subject = null, all = "false" } = query as Partial<z.infer<typeof autoQuery>>;
      if ((subject === null) !== (all === "true")) {
        return fieldReply("subject", "Give either subject or all=true, not both.");
      }
      // What a client says of itself is beside what it has proved.
      const from = [caller, peer ?? ""].filter((one) => one !== "").join(", ");
      const name = query.author === "" ? "an unnamed user" : query.author;
      const told = await view.force({
        action,
        subject,
        forMs: duration === undefined ? null : parseDuration(duration),
        ...(rate === undefined ? {} : { leaveMs: parseRate(rate)! }),
        reason,
        author: from === "" ? name : query.author === "" ? from : `${name} (${from})`,
        force: query.force === "true",
        dryRun: query.dryRun === "true",
      });
      if ("result" in told) return jsonReply(told.result);
      const detail = told.refusal.endsWith("?") ? told.refusal : `${told.refusal}.`;
      if (!told.unknown) return problemReply(422, detail, told.reasons);
      return problemReply(404, detail, told.reasons, [{ field: "subject", detail }]);
    },
  });
}

/** JSON unless the client asks for plain text and not for JSON: a load balancer shows it in its log. */
/** Reasons name files and zones: somebody without a token only learns whether all is well. */
function conditionReply(found: Condition, { accept, caller }: RouteRequest): Reply {
  const isPasserBy = caller === PASSER_BY.name;
  const condition = isPasserBy ? { ok: found.ok, reasons: [] } : found;
  const status = condition.ok ? 200 : 503;
  if (!/\btext\/plain\b/.test(accept) || /\bapplication\/json\b/.test(accept)) {
    return jsonReply(condition, status);
  }
  const lines = condition.ok ? ["ok", ...(condition.warnings ?? [])] : condition.reasons;
  return textReply(lines.map((line) => `${line}\n`).join(""), status);
}

function forcedTag(view: ControlView): string {
  return digestTag(view.forced());
}

/** The serial, as for the records of the zone. */
function zoneTag(view: ControlView, { params }: RouteRequest): string | null {
  const name = nameFromText(params["zone"] ?? "");
  const part =
    name && view.records(nameToText(lowerName(name)), { name: null, cursor: "", limit: 1 });
  return part === null ? null : `"${part.serial}"`;
}

function zoneReply(view: ControlView, text: string): Reply {
  const name = nameFromText(text);
  if (name === null) return fieldReply("zone", `${JSON.stringify(text)} is not a domain name.`);
  const asked = nameToText(lowerName(name));
  const found = view.zones().find((row) => row.zone === asked);
  if (found === undefined) return problemReply(404, `There is no zone ${text}.`);
  return { ...jsonReply(found), headers: { etag: `"${found.serial}"` } };
}
