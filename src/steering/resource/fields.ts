// SPDX-License-Identifier: Apache-2.0
/**
 * Builders for the fields of the configuration's schemas. With them, one line of a schema defines
 * the type, bounds, unit and description of an option.
 *
 * A field is a zod schema with the rest as metadata. So the validation, the JSON schema for
 * editors, the reference page and the sample file all come from that line. The default belongs
 * there too (`.default()`), never in the code that reads the value.
 *
 * A check of syntax (address, prefix, name) puts the key of its fault in `params.fault`, where
 * `issues.ts` reads it.
 *
 * `.min()`, `.max()` and `.meta()` each copy a schema, which with hundreds of fields slows the
 * start. So checks are given in one call, and metadata by `.register()`.
 */
import * as z from "zod";
import type { FaultKey } from "../../base/common/faults.ts";
import { isSteerable, RR_TYPES, typeNumber } from "../../dns/protocol/iana.ts";
import { nameFromText } from "../../dns/protocol/names.ts";
import { parseAddress, parseNetwork, parsePrefix } from "../geo/prefix.ts";
import { absoluteHost, asciiAuthority } from "./host.ts";
import { parseMoment } from "./moment.ts";
import { suggestionText } from "./suggest.ts";
import { timeZoneRefusal } from "./time-zone.ts";
import { parseWeekly } from "./weekly.ts";

// Turn off zod's detection of recursive schemas. None of ours is recursive, and the detection would
// walk all of them at the first parse.
z.config({ memoizer: { attach() {}, guard() {}, alloc: (_schema, _payload, empty) => empty } });

/**
 * Ids are the keys of resources in the configuration. They appear in logs, metrics and paths of the
 * API.
 */
const ID_PATTERN = /^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$/;
const ID_WANTED = "use letters, digits, dot, hyphen and underscore";

/** Text that matches a pattern. `wanted` describes the form in error messages. */
export function pattern(regex: RegExp, wanted: string) {
  return z.string().regex(regex, wanted);
}

/** An integer within bounds, both inclusive. `unit` is "" for a mere count. */
export function integer(row: { min: number; max: number; unit?: string; doc: string }) {
  const unit = row.unit ?? "";
  return z
    .number()
    .check(z.int(), z.gte(row.min), z.lte(row.max))
    .register(z.globalRegistry, {
      description: row.doc,
      ...(unit === "" ? {} : { "x-unit": unit }),
    });
}

/** A number within bounds, both inclusive. */
export function decimal(row: { min: number; max: number; unit?: string; doc: string }) {
  const unit = row.unit ?? "";
  return z
    .number()
    .check(z.gte(row.min), z.lte(row.max))
    .register(z.globalRegistry, {
      description: row.doc,
      ...(unit === "" ? {} : { "x-unit": unit }),
    });
}

/** Free text without line ends. */
export function text(row: { max: number; doc: string }) {
  return z
    .string()
    .check(
      z.minLength(1),
      z.maxLength(row.max),
      checkThat(
        "CONFIG_VALUE",
        (value) => !/[\u0000-\u001f\u007f]/.test(value),
        "control characters are not allowed",
      ),
    )
    .register(z.globalRegistry, { description: row.doc, "x-type": "text" });
}

/** Text that may be empty, which means "not set". */
export function optionalText(row: { max: number; doc: string }) {
  return z
    .string()
    .check(
      z.maxLength(row.max),
      checkThat(
        "CONFIG_VALUE",
        (value) => !/[\u0000-\u001f\u007f]/.test(value),
        "control characters are not allowed",
      ),
    )
    .register(z.globalRegistry, { description: row.doc, "x-type": "text" });
}

/**
 * A host with an optional port; empty means "not set". With `isLoose` it accepts any text that fits
 * into a header, and leaves the check to the decoder.
 */
export function hostField(doc: string, isLoose = false) {
  const isValid = (value: string) =>
    value === "" || asciiAuthority(value) !== null || (isLoose && /^[\t -~]+$/.test(value));
  return z
    .string()
    .max(255)
    .check(checkThat("CONFIG_VALUE", isValid, "not a host, or host and port"))
    .register(z.globalRegistry, { description: doc, "x-type": "host or host:port" });
}

export function oneOf<const T extends readonly [string, ...string[]]>(values: T, doc: string) {
  return z.enum(values).register(z.globalRegistry, { description: doc });
}

export function flag(doc: string) {
  return z.boolean().register(z.globalRegistry, { description: doc });
}

/** A point in time. */
export function momentField(doc: string) {
  const wanted = "not a date such as 2026-12-31, or a date and time such as 2026-12-31 18:00+01:00";
  return z
    .string()
    .check(checkThat("CONFIG_VALUE", (value) => parseMoment(value) !== null, wanted))
    .register(z.globalRegistry, { description: doc, "x-type": "date, or date and time" });
}

/** Times that recur every week. */
export function weeklyField(doc: string) {
  const spans = z.string().check((context) => {
    const spans = parseWeekly(context.value);
    if (typeof spans === "string") pushFieldIssue(context, "CONFIG_VALUE", spans);
  });
  return z.union([spans, z.array(spans).min(1).max(20)]).register(z.globalRegistry, {
    description: doc,
    "x-type": "days and times, or a list of them",
  });
}

/** Days, such as holidays. */
export function datesField(doc: string) {
  // Ten characters are a date without a time: YYYY-MM-DD.
  const isDate = (text: string): boolean => text.length === 10 && parseMoment(text) !== null;
  const date = z.string().check(checkThat("CONFIG_VALUE", isDate, "not a date such as 2026-12-31"));
  return z
    .union([date, z.array(date).min(1).max(400)])
    .register(z.globalRegistry, { description: doc, "x-type": "date, or a list of them" });
}

export function timeZoneField(doc: string) {
  return z
    .string()
    .check((context) => {
      const refusal = timeZoneRefusal(context.value);
      if (refusal !== null) pushFieldIssue(context, "CONFIG_VALUE", refusal);
    })
    .register(z.globalRegistry, { description: doc, "x-type": "time zone" });
}

/** The id that a resource is created under. */
export const idField = pattern(ID_PATTERN, ID_WANTED).register(z.globalRegistry, {
  description: "Letters, digits, dot, hyphen and underscore; at most 63.",
  "x-type": "id",
});

/** A reference to another resource, by its id. */
export function reference(doc: string) {
  return z
    .string()
    .check(z.minLength(1), z.maxLength(255))
    .register(z.globalRegistry, { description: doc, "x-type": "id" });
}

/** One id or a list of ids in order. */
export function referenceList(doc: string) {
  const id = reference("Id.");
  return z
    .union([id, z.array(id).min(1)])
    .register(z.globalRegistry, { description: doc, "x-type": "id or list of ids" });
}

/** `family` 0 accepts both IPv4 and IPv6. */
export function addressField(family: 4 | 6 | 0, doc: string) {
  const kind = family === 0 ? "IP address" : `IPv${family} address`;
  const isValid = (value: string) => {
    const address = parseAddress(value);
    return address !== null && (family === 0 || address.family === family);
  };
  return z
    .string()
    .check(checkThat("CONFIG_ADDRESS", isValid, `not an ${kind}`))
    .register(z.globalRegistry, { description: doc, "x-type": kind });
}

export const prefixField = z
  .string()
  .check((context) => {
    const prefix = parsePrefix(context.value);
    if (typeof prefix === "string") pushFieldIssue(context, "CONFIG_PREFIX", prefix);
  })
  .register(z.globalRegistry, { description: "Network such as 192.0.2.0/24.", "x-type": "prefix" });

/** For lists of clients, where a single address is usual. */
export const networkField = z
  .string()
  .check((context) => {
    const prefix = parseNetwork(context.value);
    if (typeof prefix === "string") pushFieldIssue(context, "CONFIG_PREFIX", prefix);
  })
  .register(z.globalRegistry, {
    description: "Address, or network such as 192.0.2.0/24.",
    "x-type": "prefix",
  });

/** A domain name in text form. */
export function nameField(doc: string) {
  return z
    .string()
    .check(checkThat("CONFIG_NAME", (value) => nameFromText(value) !== null, "not a domain name"))
    .register(z.globalRegistry, { description: doc, "x-type": "domain name" });
}

/** The name of a host that is looked up. It may be written in Unicode. */
export function hostNameField(doc: string) {
  return z
    .string()
    .check(checkThat("CONFIG_NAME", (value) => absoluteHost(value) !== null, "not a host name"))
    .register(z.globalRegistry, { description: doc, "x-type": "host name" });
}

/**
 * The limit for the types of one steered name, and for those of the records of one endpoint or POP.
 * A node of the table can count up to 255.
 */
export const STEERED_TYPES_MAX = 64;

/** The mnemonic of a record type whose answers can depend on the client, in any case. */
export const recordTypeField = z
  .string()
  .check((context) => {
    const refusal = findSteeredTypeRefusal(context.value);
    if (refusal !== null) pushFieldIssue(context, "CONFIG_VALUE", refusal);
  })
  .register(z.globalRegistry, { description: "Record type such as TXT.", "x-type": "record type" });

/** Returns why a policy cannot answer this type, or null if it can. */
export function findSteeredTypeRefusal(text: string): string | null {
  const type = typeNumber(text);
  if (type < 0) return `not a record type${suggestionText(text.toUpperCase(), TYPE_WORDS)}`;
  return isSteerable(type) ? null : "this type cannot be steered";
}
const TYPE_WORDS = RR_TYPES.map((row) => row.mnemonic);

/** A path of a file or folder. A relative one is resolved from the folder of the configuration. */
export function pathField(doc: string) {
  return z
    .string()
    .check(
      z.minLength(1),
      z.maxLength(4096),
      checkThat("CONFIG_VALUE", (value) => !value.includes("\u0000"), "zero bytes are not allowed"),
    )
    .register(z.globalRegistry, { description: doc, "x-type": "path" });
}

/** The part of zod's check context that is used here. */
export interface CheckContext {
  readonly value: string;
  // zod collects its issues in this list. Their type is not exported in a usable form.
  readonly issues: { push(issue: never): unknown };
}

/** Adds a zod issue that issues.ts turns into the fault `key`. */
export function pushFieldIssue(context: CheckContext, key: FaultKey, message: string): void {
  context.issues.push({
    code: "custom",
    input: context.value,
    message,
    params: { fault: key },
  } as never);
}

/** Builds a zod check that gives the fault `key` with `message` if the value is not valid. */
function checkThat(key: FaultKey, isValid: (value: string) => boolean, message: string) {
  return (context: CheckContext): void => {
    if (!isValid(context.value)) pushFieldIssue(context, key, message);
  };
}
