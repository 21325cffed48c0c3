// SPDX-License-Identifier: Apache-2.0
/**
 * Helpers that the routes of zones and records share: the zone in the path, the query for dry runs
 * and force, and If-Match.
 */
import { domainToUnicode } from "node:url";
import * as z from "zod";
import { deferStrictObject } from "../../base/common/deferred-object.ts";
import { lowerName, nameFromText, nameToText } from "../../dns/protocol/names.ts";
import { fieldReply, type Reply } from "../../runtime/http/problem.ts";
import { one, type RouteRequest } from "../../runtime/http/route.ts";

export const zoneParam = { zone: "Name of the zone; the final dot may be left out." };

export const NO_ZONE = one("Problem", "There is no such zone.", 404);

export const changeQuery = deferStrictObject(() => ({
  dryRun: z
    .enum(["true", "false"])
    .default("false")
    .describe("Change nothing, only check the change and return its result."),
  force: z
    .enum(["true", "false"])
    .default("false")
    .describe("Make the change even if it is harmful."),
}));

export const textFields = {
  encoding: z
    .enum(["latin1"])
    .optional()
    .describe("The file is not Unicode, and each character of `text` stands for one of its bytes."),
  dropSignatures: z
    .boolean()
    .optional()
    .describe("Leave out the signatures, denial records and keys among the given records."),
  acceptDifferences: z
    .boolean()
    .optional()
    .describe("Import `text` even if clients get other answers than from its provider."),
};

/** Returns the name absolute and in lower case, or null if `text` is not a domain name. */
export function parseApex(text: string): string | null {
  const name = nameFromText(text);
  return name === null ? null : nameToText(lowerName(name));
}

/** Returns the Unicode form of a name, or undefined if it contains no valid Punycode. */
export function punycodeToUnicode(apex: string): string | undefined {
  const text = apex.includes("xn--") ? domainToUnicode(apex) : "";
  return text === "" || text === apex ? undefined : text;
}

export function withApex<R>({ params }: RouteRequest, handle: (apex: string) => R): R | Reply {
  const text = params["zone"] ?? "";
  const apex = parseApex(text);
  if (apex === null) return fieldReply("zone", `${JSON.stringify(text)} is not a domain name.`);
  return handle(apex);
}

/**
 * Returns the serial that If-Match requires, undefined if any will do, or an error reply for a
 * malformed header.
 */
export function parseIfMatchSerial(ifMatch: string | undefined): number | undefined | Reply {
  if (ifMatch === undefined || ifMatch.trim() === "*") return undefined;
  const digits = /^\s*"(\d{1,10})"\s*$/.exec(ifMatch)?.[1];
  if (digits !== undefined) return Number(digits);
  return fieldReply("If-Match", 'If-Match must be the ETag of the records, such as "7", or *.');
}
