// SPDX-License-Identifier: Apache-2.0
/**
 * The secrets that are written in the shared sections of a configuration, and must not get into a checkout or a diff:
 * those of TSIG keys, and tokens in the query of a source's address.
 *
 * An export writes `kept-on-servers` in their place, and `azimuth apply` puts back the secret of the key or source
 * with that id. A server that gets the word by another way refuses it.
 */
import { isScalar, parseDocument, stringify } from "yaml";
import { valueAt } from "../../steering/resource/place.ts";
import { canonicalText, isMapping, type Written } from "../../steering/resource/written.ts";
import { KEPT_SECRET } from "./checkout.ts";
import { exportMarkOf, withExportMark } from "./export-mark.ts";
import { parseConfig } from "./steer-cut.ts";
import { parseYaml } from "./yaml.ts";

/** The secret of a key by its id, and the whole address of a source by `ID KIND`, such as `eu consul`. */
export type InlineSecrets = ReadonlyMap<string, string>;

/** A parameter of a URL whose name suggests a secret, and its value. */
const SECRET_PARAMETER =
  /([?&](?:code|[\w.-]{0,40}(?:token|key|secret|pass(?:word|wd)?|sig(?:nature)?|auth|jwt|credentials?))=)([^&#\s"']+)/gi;

export function readInlineSecrets(text: string): InlineSecrets {
  const secrets = new Map<string, string>();
  const mayHaveAny = text.includes("secret") || text.includes("sources");
  const sections = mayHaveAny ? parseConfig("", Buffer.from(text)).value : null;

  for (const id of listIds(sections, "keys")) {
    const secret = valueAt(sections, findPath(id));
    if (typeof secret === "string" && secret !== "") secrets.set(id, secret);
  }

  for (const id of listIds(sections, "sources").flatMap((id) => [`${id} url`, `${id} consul`])) {
    const address = valueAt(sections, findPath(id));
    if (typeof address === "string" && listParameters(address).length > 0) secrets.set(id, address);
  }
  return secrets;
}

function listIds(sections: unknown, section: string): string[] {
  const rows = valueAt(sections, [section]);
  return isMapping(rows) ? Object.keys(rows) : [];
}

const isOfSource = (id: string): boolean => id.includes(" ");

function findPath(id: string): string[] {
  return isOfSource(id) ? ["sources", ...id.split(" "), "address"] : ["keys", id, "secret"];
}

const listParameters = (address: string): string[] =>
  Array.from(address.matchAll(SECRET_PARAMETER), (match) => match[2]!);

/** What a checkout has in the place of a secret or an address. */
function leaveOut(id: string, value: string): string {
  return isOfSource(id) ? value.replace(SECRET_PARAMETER, `$1${KEPT_SECRET}`) : KEPT_SECRET;
}

/**
 * Finds the values for the secrets that `text` leaves out. `unknown`: the keys and sources that `known` lacks.
 * An address counts only if it is otherwise equal, so that an edit cannot send its token to another host.
 */
export function findKeptSecrets(text: string, known: InlineSecrets) {
  const secrets = new Map<string, string>();
  const unknown = { keys: [] as string[], sources: [] as string[] };

  for (const [id, written] of readInlineSecrets(text)) {
    if (!written.includes(KEPT_SECRET)) continue;

    const value = known.get(id) ?? KEPT_SECRET;
    if (!value.includes(KEPT_SECRET) && leaveOut(id, value) === written) secrets.set(id, value);
    else if (isOfSource(id)) unknown.sources.push(id.split(" ")[0]!);
    else unknown.keys.push(id);
  }
  return { secrets, unknown };
}

/** Changes no other byte if it can, so that the way back gives the same revision. */
export function replaceInlineSecrets(text: string, next: InlineSecrets): string {
  if (next.size === 0) return text;

  let wanted = parseYaml("", Buffer.from(text)).value;
  for (const [id, secret] of next) wanted = withValue(wanted, findPath(id), secret);

  const edited = replaceScalars(text, next);
  const value = parseYaml("", Buffer.from(edited)).value;
  if (canonicalText(value) === canonicalText(wanted)) return edited;

  // A secret that comes by a merge, is written with escapes, or has an alias in another place.
  const written = stringify(wanted, { lineWidth: 0, aliasDuplicateObjects: false });
  return withExportMark(written, exportMarkOf(Buffer.from(text)));
}

/** Copies each mapping on the path, because an alias may share it with another place. */
function withValue(mapping: unknown, [key, ...rest]: readonly string[], value: string): unknown {
  if (key === undefined) return value;
  return { ...(mapping as Written), [key]: withValue(valueAt(mapping, [key]), rest, value) };
}

function replaceScalars(text: string, next: InlineSecrets): string {
  const document = parseDocument(text, { merge: true });
  const places = [...next].flatMap(([id, secret]) => {
    const node = document.getIn(findPath(id), true);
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

export const NOT_SHOWN = "(not shown)";
const SECRET_FIELD = /(\bsecrets?["']?\s*:\s*)([^\s,}]+)/g;
const URL_PASSWORD = /(:\/\/[^\s/:@]*:)([^\s/@]+)(?=@)/g;
/** A shorter secret may be an ordinary word too. Characters. */
const SEARCHED_MIN = 16;
const LIKE_A_SECRET = new RegExp(`[A-Za-z\\d+/=]{${SEARCHED_MIN},}`);
/** A secret that is written in several lines, or with escapes, is found by pieces of this length. Characters. */
const PIECE_MIN = 8;
/** A word as the tools for keys write it, for a secret that no parser finds: in a comment, or after a typo. */
const GENERATED_SECRET = /(?<![^\s"'])[A-Za-z\d+/]{22,}={1,2}(?![^\s"',;}])/g;
const BASE64_WORD = /[A-Za-z\d+/]+={0,2}/g;

/** For a checkout. Comments may have secrets too, such as that of a former key. */
export function withoutSecrets(text: string): string {
  const secrets = readInlineSecrets(text);
  const kept = new Map([...secrets].map(([id, value]) => [id, leaveOut(id, value)]));
  const searched = listValues(secrets).filter((secret) => secret.length >= SEARCHED_MIN);

  const maskComment = (comment: string): string => {
    // Prose such as "secret: ask the partner" stays.
    const masked = comment
      .replace(SECRET_FIELD, (_, field, value) => field + value.replace(LIKE_A_SECRET, KEPT_SECRET))
      .replace(SECRET_PARAMETER, `$1${KEPT_SECRET}`)
      .replace(GENERATED_SECRET, KEPT_SECRET);
    return searched.reduce((line, secret) => line.replaceAll(secret, KEPT_SECRET), masked);
  };
  return replaceInlineSecrets(text, kept).replace(/#.*/g, maskComment);
}

function listValues(secrets: InlineSecrets): string[] {
  return [...secrets].flatMap(([id, value]) => (isOfSource(id) ? listParameters(value) : value));
}

/** Gives a function that removes secrets from the lines of these configurations. */
export function createSecretMask(texts: readonly string[]): (line: string) => string {
  const secrets = new Set(texts.flatMap((text) => listValues(readInlineSecrets(text))));
  secrets.delete(KEPT_SECRET);
  const searched = [...secrets].filter((secret) => secret.length >= SEARCHED_MIN);
  const joined = [...secrets].join(" ");
  const isSecret = (word: string): boolean =>
    secrets.has(word) || (word.length >= PIECE_MIN && joined.includes(word));

  return (line) => {
    const masked = [SECRET_FIELD, SECRET_PARAMETER, URL_PASSWORD].reduce(
      (text, pattern) => text.replace(pattern, `$1${NOT_SHOWN}`),
      line,
    );
    return searched
      .reduce((text, secret) => text.replaceAll(secret, NOT_SHOWN), masked)
      .replace(GENERATED_SECRET, NOT_SHOWN)
      .replace(BASE64_WORD, (word) => (isSecret(word) ? NOT_SHOWN : word));
  };
}
