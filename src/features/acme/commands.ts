// SPDX-License-Identifier: Apache-2.0
/** The commands for ACME challenges: `azimuth acme <verb>`. */
import { type ArgumentRow, ofServer, type VerbRow } from "../../terminal/verb-rows.ts";

export const acmeGroup = {
  name: "acme",
  summary: "answer DNS challenges of certificate authorities",
  doc: "Adds and removes the TXT records of ACME challenges (dns-01). A record that nobody removes expires.",
} as const;

const domain: ArgumentRow = {
  name: "name",
  required: true,
  doc: "Name of the certificate, such as www.example.org or *.example.org, or of the record, as `azimuth acme list` prints it.",
};
const value: ArgumentRow = {
  name: "value",
  required: true,
  doc: "Value of the TXT record, 43 characters that the ACME client prints.",
};

const refused = "no zone of the server has the name, or the zone cannot be changed there";

export const acmeVerbs = [
  {
    name: "acme add",
    summary: "add the record of a challenge",
    doc: "Returns when the record is served. A name can have several records at a time.",
    arguments: [domain, value],
    options: [
      {
        flags: "--for <duration>",
        doc: "The record is removed after this time, such as 15m or 2h.",
        default: "1h",
      },
      ...ofServer,
    ],
    negative: refused,
    examples: [
      {
        line: 'azimuth acme add "$CERTBOT_DOMAIN" "$CERTBOT_VALIDATION"',
        doc: "in a hook of certbot",
      },
    ],
  },
  {
    name: "acme remove",
    summary: "remove the record of a challenge",
    doc: "Removes the record before it expires.",
    arguments: [domain, value],
    options: ofServer,
    negative: refused,
    examples: [
      {
        line: 'azimuth acme remove "$CERTBOT_DOMAIN" "$CERTBOT_VALIDATION"',
        doc: "in the cleanup hook of certbot",
      },
    ],
  },
  {
    name: "acme list",
    summary: "show the records of challenges",
    doc: "Prints name, value and end of each record.",
    arguments: [],
    options: ofServer,
    negative: null,
    examples: [{ line: "azimuth acme list", doc: "all records that are served now" }],
  },
] as const satisfies readonly VerbRow[];

/**
 * Moves the value of a challenge behind `--` if it begins with a hyphen, as one in 64 does: the
 * parser would take it for an option. It is known by its form, 43 characters of base64url.
 */
export function valueLast(words: readonly string[]): readonly string[] {
  if (words[0] !== "acme" || words.includes("--")) return words;
  const at = words.findLastIndex((word) => /^-[\w-]{42}$/.test(word));
  return at < 0 ? words : [...words.toSpliced(at, 1), "--", words[at]!];
}
