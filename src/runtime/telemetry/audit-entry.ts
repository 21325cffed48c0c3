// SPDX-License-Identifier: Apache-2.0
/**
 * Limits and sanitizes an entry of the audit log before it is stored. Most of its text comes from
 * the caller, who must not be able to fill the log with it, or to pose as somebody else.
 *
 * Invariants
 *   bounded      An entry has at most ENTRY_SIZE_MAX bytes as JSON. One that was cut says so.
 *   short-first  Long parameters are cut before short ones, which usually identify the change.
 *   visible      Characters that move or hide text are written as escapes, such as `\u202e`.
 *   unverified   A name that a client gives itself cannot look like a verified one.
 */
import type { AuditDocument } from "../../state/documents/documents.ts";

export const ENTRY_SIZE_MAX = 4096;
/** Bytes of one parameter. */
export const VALUE_SIZE_MAX = 2048;

/** Bytes of the other texts. `who` has room for the longest claimed name and a verified one. */
const SIZES_MAX = { who: 768, from: 64, follower: 256, operation: 64, detail: 1024, name: 64 };
/** More than any route has. */
const PARAMETERS_MAX = 16;
/** Bytes that stay free for `id` and `shortened`. */
const RESERVED_SIZE = 64;
/** Bytes of a name that a client gives itself. */
const CLAIM_SIZE_MAX = 64;

const ELLIPSIS = "…";
const ODD_CHARACTERS = /[\p{Cc}\p{Cf}\p{Cs}\p{Zl}\p{Zp}\p{Default_Ignorable_Code_Point}]/gu;

export function boundEntry(original: AuditDocument): AuditDocument {
  const allParameters = Object.entries(original.parameters);
  let isShortened = allParameters.length > PARAMETERS_MAX;
  const fit = (text: string, sizeMax: number): string => {
    const fitted = fitText(text, sizeMax);
    isShortened ||= fitted.isCut;
    return fitted.text;
  };

  const { follower } = original;
  const kept = allParameters
    .slice(0, PARAMETERS_MAX)
    .map(([name, value]) => ({ name: fit(name, SIZES_MAX.name), value }));
  const entry = {
    ...original,
    who: fit(original.who, SIZES_MAX.who),
    from: fit(original.from, SIZES_MAX.from),
    ...(follower !== undefined && { follower: fit(follower, SIZES_MAX.follower) }),
    operation: fit(original.operation, SIZES_MAX.operation),
    parameters: Object.fromEntries(kept.map(({ name }) => [name, ""])),
    detail: fit(original.detail, SIZES_MAX.detail),
  };

  // short-first: each value gets an equal share of the room, and leaves what it does not need to the longer ones.
  const { shortened: _, ...counted } = entry;
  let room = ENTRY_SIZE_MAX - RESERVED_SIZE - Buffer.byteLength(JSON.stringify(counted));
  for (const parameter of kept) parameter.value = fit(parameter.value, VALUE_SIZE_MAX);
  const bySize = kept.toSorted((a, b) => measureText(a.value) - measureText(b.value));
  for (const [i, parameter] of bySize.entries()) {
    parameter.value = fit(parameter.value, Math.floor(room / (bySize.length - i)));
    room -= measureText(parameter.value);
  }

  const parameters = Object.fromEntries(kept.map(({ name, value }) => [name, value]));
  return { ...entry, parameters, ...(isShortened && { shortened: true }) };
}

export function fitClaim(name: string): string {
  return fitText(name, CLAIM_SIZE_MAX).text;
}

/**
 * The `who` of an entry, such as `alice (token deploy)`. Verified names have two words, so a claimed
 * name that is not one plain word is quoted (unverified).
 */
export function describeWho(claimed: string, verified = ""): string {
  if (claimed === "") return verified;

  const name = fitClaim(claimed);
  const isWord = /^[\p{L}\p{N}._@+$-]+$/u.test(name);
  // With a backslash before it, a quote could be made to look like the end of the name.
  const shown = isWord ? name : `"${name.replaceAll('"', "\\u0022")}"`;
  return verified === "" ? shown : `${shown} (${verified})`;
}

/** The entry of a command on this machine that does not use the API. */
export function createLocalEntry(
  user: string,
  operation: string,
  parameters: AuditDocument["parameters"],
): AuditDocument {
  const at = new Date().toISOString();
  const who = describeWho(user);
  return { at, who, from: "command line", operation, parameters, status: 200, detail: "" };
}

function fitText(original: string, sizeMax: number): { text: string; isCut: boolean } {
  // No character has less than one byte, so the rest of a long text need not be read.
  const start = original.slice(0, sizeMax + 1);
  const escaped = escapeText(start);
  if (measureText(escaped) <= sizeMax) return { text: escaped, isCut: false };

  let text = "";
  let room = sizeMax - measureText(ELLIPSIS);
  for (const character of escaped) {
    room -= character === '"' || character === "\\" ? 2 : Buffer.byteLength(character);
    if (room < 0) break;
    text += character;
  }
  return { text: text + ELLIPSIS, isCut: true };
}

/** Escapes as JSON does, so that a parameter that is JSON stays valid. */
function escapeText(text: string): string {
  const escapeUnit = (unit: string) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`;
  return text.replace(ODD_CHARACTERS, (odd) => odd.split("").map(escapeUnit).join(""));
}

/** Bytes in the file, without the quotes. */
const measureText = (text: string): number => Buffer.byteLength(JSON.stringify(text)) - 2;
