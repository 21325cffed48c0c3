// SPDX-License-Identifier: Apache-2.0
/**
 * The TSIG secrets that are written in a configuration, and must not get into a checkout or a preview.
 *
 * An export writes `secret: kept-on-servers`, and `azimuth apply` puts back the secret of the key with that id.
 * The word is not base64, so a server that gets it by another way refuses it.
 */
import { isScalar, parseDocument, stringify } from "yaml";
import { canonicalText, isMapping, type Written } from "../resource/written.ts";
import { KEPT_SECRET } from "./checkout.ts";
import { exportMarkOf, withExportMark } from "./export-mark.ts";
import { parseConfig } from "./steer-cut.ts";
import { parseYaml } from "./yaml.ts";

/** By the id of the key. */
export type InlineSecrets = ReadonlyMap<string, string>;

export function readInlineSecrets(text: string): InlineSecrets {
  const secrets = new Map<string, string>();
  const sections = text.includes("secret") ? parseConfig("", Buffer.from(text)).value : null;
  const keys = isMapping(sections) ? sections["keys"] : null;
  for (const [id, row] of Object.entries(isMapping(keys) ? keys : {})) {
    const secret = isMapping(row) ? row["secret"] : null;
    if (typeof secret === "string" && secret !== "") secrets.set(id, secret);
  }
  return secrets;
}

/** The ids of the keys whose secret is left out. */
export function listKeptKeys(secrets: InlineSecrets): string[] {
  return [...secrets.keys()].filter((id) => secrets.get(id) === KEPT_SECRET);
}

/** Changes no other byte if it can, so that the way back gives the same revision. */
export function replaceInlineSecrets(text: string, next: InlineSecrets): string {
  if (next.size === 0) return text;

  const before = parseYaml("", Buffer.from(text)).value as Written;
  const keys = { ...(before["keys"] as Readonly<Record<string, Written>>) };
  for (const [id, secret] of next) keys[id] = { ...keys[id], secret };
  const wanted = { ...before, keys };

  const edited = replaceScalars(text, next);
  const value = parseYaml("", Buffer.from(edited)).value;
  if (canonicalText(value) === canonicalText(wanted)) return edited;

  // A secret that comes by a merge, or is written with escapes.
  const written = stringify(wanted, { lineWidth: 0, aliasDuplicateObjects: false });
  return withExportMark(written, exportMarkOf(Buffer.from(text)));
}

function replaceScalars(text: string, next: InlineSecrets): string {
  const document = parseDocument(text, { merge: true });
  const places = [...next].flatMap(([id, secret]) => {
    const node = document.getIn(["keys", id, "secret"], true);
    if (!isScalar(node) || !node.range) return [];
    return { from: node.range[0], to: node.range[1], old: String(node.value), secret };
  });

  let edited = text;
  for (const { from, to, old, secret } of places.sort((a, b) => b.from - a.from)) {
    const scalar = text.slice(from, to).replace(old, () => secret);
    edited = edited.slice(0, from) + scalar + edited.slice(to);
  }
  return edited;
}

const NOT_SHOWN = "(not shown)";
const SECRET_FIELD = /(\bsecret["']?\s*:\s*)([^\s,}]+)/g;
/** A shorter secret may be an ordinary word too. Characters. */
const SEARCHED_MIN = 16;
const LIKE_A_SECRET = new RegExp(`[A-Za-z\\d+/=]{${SEARCHED_MIN},}`);

/** For a checkout. Comments may have secrets too, such as that of a former key. */
export function withoutSecrets(text: string): string {
  const secrets = readInlineSecrets(text);
  const kept = new Map([...secrets.keys()].map((id) => [id, KEPT_SECRET]));
  // Prose such as "secret: ask the partner" stays.
  const mask = createMask([...secrets.values()], (found) =>
    found.replace(LIKE_A_SECRET, KEPT_SECRET),
  );
  return replaceInlineSecrets(text, kept).replace(/#.*/g, mask);
}

/** Gives a function that removes secrets from the lines of these configurations. */
export function createSecretMask(texts: readonly string[]): (line: string) => string {
  const secrets = texts.flatMap((text) => [...readInlineSecrets(text).values()]);
  return createMask(secrets, () => NOT_SHOWN);
}

/** `hide` gets the value of each field `secret` in a line, and each known secret elsewhere in it. */
function createMask(known: readonly string[], hide: (found: string) => string) {
  const searched = known.filter((secret) => secret.length >= SEARCHED_MIN);

  return (line: string): string => {
    let masked = line.replace(SECRET_FIELD, (_, field, value) => field + hide(value));
    for (const secret of searched) masked = masked.replaceAll(secret, hide);
    return masked;
  };
}
