// SPDX-License-Identifier: Apache-2.0
/**
 * The HTTP routes for signed zones: their status, rollovers, confirmations and the import of keys.
 * Replies contain public keys only; the import is the only request that carries private keys.
 */
import { setTimeout as pause } from "node:timers/promises";
import * as z from "zod";
import { deferStrictObject } from "../../base/common/deferred-object.ts";
import { lowerName, nameFromText, nameToText } from "../../dns/protocol/names.ts";
import { longPageReply, type PageQuery, pageQuery } from "../../runtime/http/paging.ts";
import { fieldReply, jsonReply, problemReply, type Reply } from "../../runtime/http/problem.ts";
import { mayRead } from "../../runtime/http/rights.ts";
import {
  list,
  noQuery,
  one,
  type RouteRequest,
  type RouteRow,
  routeOf,
} from "../../runtime/http/route.ts";
import { isKeyState } from "../../serving/sign/key-state.ts";
import {
  type DnssecDocument,
  dnssecDocument,
  type ImportDocument,
  importDocument,
} from "./schemas.ts";
import { type DnssecService, service } from "./service.ts";
import type { Outcome } from "./stepper.ts";
import type { Dnssec } from "./wiring.ts";

/**
 * The first argument of each handler is the DNSSEC service. Its `ifUsed` gives the code for
 * signing, or null if no zone needs that. The `stepper` in it changes the key states.
 */
const route = routeOf(service);
const importStatus = () => import("./status.ts");

const params = { zone: "Name of the zone; the final dot may be left out." };
const NOT_SIGNED = one("Problem", "There is no such zone, or it is not signed.", 404);
const refusals = [
  one("Problem", "The action is not possible now, see `detail`.", 422),
  one("Problem", "Keys cannot be changed at the moment. Try again.", 503),
];

/** The largest TTL (RFC 2181 §8). */
const TTL_SECS_MAX = 0x7fff_ffff;

export const routes: readonly RouteRow[] = [
  route({
    id: "listDnssec",
    method: "GET",
    role: "read",
    rights: "own",
    path: "/api/v1/dnssec",
    doc: "The zones that Azimuth signs, by name, with their keys and next steps.",
    query: pageQuery,
    replies: [list(dnssecDocument, "The signed zones.")],
    handle: replyWithSignedZones,
  }),
  route({
    id: "getDnssec",
    method: "GET",
    role: "read",
    rights: "read",
    path: "/api/v1/zones/:zone/dnssec",
    doc: "The keys of a zone, the DS for its parent, and what happens next.",
    params,
    query: noQuery,
    replies: [one(dnssecDocument, "The state of its keys and signatures."), NOT_SIGNED],
    handle: (dnssec, _, request) => replyWithZone(dnssec, request),
  }),
  route({
    id: "rollKey",
    needsMember: true,
    method: "POST",
    role: "operate",
    rights: "manage",
    path: "/api/v1/zones/:zone/dnssec/roll",
    doc: "Begins a rollover. Its further steps are automatic, except for a change of the DS.",
    params,
    query: noQuery,
    body: deferStrictObject(() => ({
      key: z
        .enum(["zsk", "ksk", "algorithm"])
        .describe("What to replace. For a zone with a single key (CSK), use `ksk`."),
    })),
    replies: [one(dnssecDocument, "The rollover has begun."), NOT_SIGNED, ...refusals],
    handle: (dnssec, _, request, { key }) =>
      replyWithZone(dnssec, request, ({ stepper }, apex) => stepper.roll(apex, key)),
  }),
  route({
    id: "abortRollover",
    needsMember: true,
    method: "POST",
    role: "operate",
    rights: "manage",
    path: "/api/v1/zones/:zone/dnssec/abort",
    doc: "Returns to the keys from before the running rollover, with the waits that resolvers need.",
    params,
    query: noQuery,
    replies: [
      one(dnssecDocument, "The rollover has ended, or is being reversed."),
      NOT_SIGNED,
      ...refusals,
    ],
    handle: (dnssec, _, request) =>
      replyWithZone(dnssec, request, ({ stepper }, apex) => stepper.abort(apex)),
  }),
  route({
    id: "forgetKeys",
    needsMember: true,
    method: "POST",
    role: "operate",
    rights: "manage",
    path: "/api/v1/zones/:zone/dnssec/forget",
    doc: "Retires the keys of a zone that another signer takes over, or that was removed. The parent is not asked to remove the DS.",
    params,
    query: deferStrictObject(() => ({
      force: z
        .enum(["true", "false"])
        .optional()
        .describe("With `true`, proceed even before the zone has the version of the other signer."),
    })),
    replies: [one("Condition", "The zone has no keys."), ...refusals],
    async handle(dnssec, { force }, request) {
      const apex = parseZoneParam(request);
      if (typeof apex !== "string") return apex;

      const signing = await dnssec.ifUsed();
      if (signing === null) return problemReply(422, "No zone is signed.");

      const refusal = outcomeToRefusal(await signing.stepper.forget(apex, force === "true"));
      if (refusal === null) await waitUntilStepServed(signing, apex);
      return refusal ?? jsonReply(DONE);
    },
  }),
  route({
    id: "confirmDs",
    needsMember: true,
    method: "POST",
    role: "operate",
    rights: "manage",
    path: "/api/v1/zones/:zone/dnssec/confirm",
    doc: "States that the parent has changed the DS, for a server that cannot ask it.",
    params,
    query: noQuery,
    body: deferStrictObject(() => ({
      ds: z
        .enum(["seen", "gone"])
        .describe("Whether the parent now has the wanted DS, or no DS any more."),
      ttlSecs: z.int().min(0).max(TTL_SECS_MAX).optional().describe("TTL of the DS at the parent."),
    })),
    replies: [one(dnssecDocument, "The confirmation is accepted."), NOT_SIGNED, ...refusals],
    handle: (dnssec, _, request, { ds, ttlSecs }) =>
      replyWithZone(dnssec, request, ({ stepper }, apex) =>
        stepper.confirm(apex, { kind: `ds-${ds}`, ...(ttlSecs !== undefined && { ttlSecs }) }),
      ),
  }),
  route({
    id: "importKeys",
    needsMember: true,
    method: "POST",
    role: "operate",
    rights: "manage",
    path: "/api/v1/zones/:zone/dnssec/import",
    doc: "Takes over the keys of another signer. The zone may be added later. The body is not written to the audit log.",
    params,
    query: z.strictObject({
      dryRun: z.enum(["true", "false"]).optional().describe("With `true`, nothing is changed."),
    }),
    hasSecrets: true,
    body: deferStrictObject(() => ({
      records: z
        .array(z.string().max(4096))
        .max(128)
        .describe(
          "Lines of a zone file: SOA, DNSKEY, CDS, CDNSKEY, NSEC3PARAM and their RRSIGs, as the other signer serves them.",
        ),
      privateKeys: z
        .array(z.string().max(8192))
        .max(16)
        .describe("Each as PEM, or in the `Private-key-format` of BIND and PowerDNS."),
      sourceSerial: z
        .int()
        .min(0)
        .max(0xffff_ffff)
        .optional()
        .describe("Serial of the unsigned zone, if the server does not have that yet."),
    })),
    replies: [one(importDocument, "The keys and their roles."), ...refusals],
    async handle(dnssec, { dryRun }, request, body) {
      const apex = parseZoneParam(request);
      if (typeof apex !== "string") return apex;

      // The stepper returns only an outcome, and passes the document for the reply to `onPlan`.
      let document: ImportDocument | null = null;
      const onPlan = (planned: ImportDocument) => void (document = planned);
      const { stepper } = await dnssec.open();
      const outcome = await stepper.importKeys(apex, {
        ...body,
        isDryRun: dryRun === "true",
        onPlan,
      });
      return outcomeToRefusal(outcome) ?? jsonReply(document);
    },
  }),
  route({
    id: "confirmClock",
    method: "POST",
    role: "operate",
    path: "/api/v1/dnssec/clock",
    doc: "States that the clock of this server is right, after a jump because of which it is not trusted for signing.",
    query: noQuery,
    replies: [one("Condition", "The clock is trusted for signing.")],
    async handle(dnssec) {
      await (await dnssec.ifUsed())?.confirmClock();
      return jsonReply(DONE);
    },
  }),
  route({
    id: "confirmAbsent",
    needsMember: true,
    method: "POST",
    role: "operate",
    path: "/api/v1/dnssec/absent",
    doc: "States that a server answers no queries any more, so that no rollover waits for it.",
    query: noQuery,
    body: deferStrictObject(() => ({
      server: z
        .string()
        .min(1)
        .max(255)
        .describe("Name of the server, as in `waitsFor` of a zone."),
    })),
    replies: [one("Condition", "The confirmation is accepted."), ...refusals],
    async handle(dnssec, _, __, { server }) {
      const signing = await dnssec.ifUsed();
      if (signing === null) return problemReply(422, "No zone is signed.");
      // The zone is "", because the statement holds for all zones.
      const outcome = await signing.stepper.confirm("", { kind: "dismiss", server });
      return outcomeToRefusal(outcome) ?? jsonReply(DONE);
    },
  }),
];

const DONE = { ok: true, reasons: [] };

function outcomeToRefusal(outcome: Outcome): Reply | null {
  if (outcome.kind === "done") return null;
  return problemReply(outcome.kind === "refused" ? 422 : 503, outcome.reason);
}

async function replyWithSignedZones(
  dnssec: DnssecService,
  page: PageQuery,
  request: RouteRequest,
): Promise<Reply> {
  const signing = await dnssec.ifUsed();
  if (signing === null) return jsonReply([]);

  const { buildDnssecStatus } = await importStatus();
  const apexes = [...signing.watch.apexes()].filter((apex) => apex > page.cursor).sort();
  // A lazy iterator, so that only the documents of this page are built. Zones without a status are
  // dropped.
  const all = apexes.values().flatMap((apex) => [buildDnssecStatus(signing, apex) ?? []].flat());
  const keyOf = ({ zone }: DnssecDocument): string => zone;
  const isShown = ({ zone }: DnssecDocument): boolean => mayRead(request, zone);
  return longPageReply({ all, keyOf, isShown }, page, "/api/v1/dnssec");
}

/** Returns the apex in lower case, or the error reply. */
function parseZoneParam(request: RouteRequest): string | Reply {
  const text = request.params["zone"] ?? "";
  const name = nameFromText(text);
  if (name === null) return fieldReply("zone", `${JSON.stringify(text)} is not a domain name.`);
  return nameToText(lowerName(name));
}

async function replyWithZone(
  dnssec: DnssecService,
  request: RouteRequest,
  change?: (used: Dnssec, apex: string) => Promise<Outcome>,
): Promise<Reply> {
  const apex = parseZoneParam(request);
  if (typeof apex !== "string") return apex;

  const missing = problemReply(404, `There is no zone ${apex} that this server signs.`);
  const signing = await dnssec.ifUsed();
  if (signing === null || signing.factsOf(apex) === null) return missing;

  const refusal = change && outcomeToRefusal(await change(signing, apex));
  if (refusal) return refusal;
  if (change) await waitUntilStepServed(signing, apex);

  const document = (await importStatus()).buildDnssecStatus(signing, apex);
  return document === null ? missing : jsonReply(document);
}

/**
 * How long a reply waits until the new key state is served. After that the document shows that it
 * is not served yet. Milliseconds.
 */
const SERVED_WAIT_MS = 2000;

/**
 * `step` counts the changes of a key state. `facts.step` is the one that the served zone was signed
 * with.
 */
async function waitUntilStepServed({ factsOf, host }: Dnssec, apex: string): Promise<void> {
  for (const until = host.now() + SERVED_WAIT_MS; host.now() < until; await pause(20)) {
    const { state, facts } = factsOf(apex) ?? {};
    if (!isKeyState(state) || (facts?.step ?? 0) >= state.step) return;
  }
}
