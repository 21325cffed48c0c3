// SPDX-License-Identifier: Apache-2.0
/**
 * Removes, restores and masks the secrets that are written directly in the shared sections of a
 * configuration: those of TSIG keys, and tokens in the query string of a source's address. They
 * must not get into a checkout or a diff.
 *
 * An export writes the placeholder `kept-on-servers` in their place, and `azimuth apply` puts back
 * the secret of the key or source with that id. A server that gets the placeholder in any other way
 * rejects it.
 */
import { isScalar, parseDocument, stringify } from "yaml";
import { valueAt } from "../../steering/resource/place.ts";
import { canonicalText, isMapping, type Written } from "../../steering/resource/written.ts";
import { KEPT_SECRET } from "./checkout.ts";
import { readExportMark, withExportMark } from "./export-mark.ts";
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
    const secret = valueAt(sections, findSecretPath(id));
    if (typeof secret === "string" && secret !== "") secrets.set(id, secret);
  }

  for (const id of listIds(sections, "sources").flatMap((id) => [`${id} url`, `${id} consul`])) {
    const address = valueAt(sections, findSecretPath(id));
    if (typeof address === "string" && listSecretParameters(address).length > 0)
      secrets.set(id, address);
  }
  return secrets;
}

function listIds(sections: unknown, section: string): string[] {
  const rows = valueAt(sections, [section]);
  return isMapping(rows) ? Object.keys(rows) : [];
}

/** The id of a source's secret has a space, as in `eu consul`. That of a key has none. */
const isSourceId = (id: string): boolean => id.includes(" ");

function findSecretPath(id: string): string[] {
  return isSourceId(id) ? ["sources", ...id.split(" "), "address"] : ["keys", id, "secret"];
}

const listSecretParameters = (address: string): string[] =>
  Array.from(address.matchAll(SECRET_PARAMETER), (match) => match[2]!);

function withPlaceholder(id: string, value: string): string {
  return isSourceId(id) ? value.replace(SECRET_PARAMETER, `$1${KEPT_SECRET}`) : KEPT_SECRET;
}

/**
 * Looks up in `known` the real value of each placeholder in `text`. `unknown` lists the keys and
 * sources that have none. The address of a source must be equal apart from the token, so that an
 * edit cannot send the token to another host.
 */
export function findKeptSecrets(text: string, known: InlineSecrets) {
  const secrets = new Map<string, string>();
  const unknown = { keys: [] as string[], sources: [] as string[] };

  for (const [id, written] of readInlineSecrets(text)) {
    if (!written.includes(KEPT_SECRET)) continue;

    // `value` is usable if it is a real secret, and hiding it gives exactly what the text has.
    const value = known.get(id) ?? KEPT_SECRET;
    if (!value.includes(KEPT_SECRET) && withPlaceholder(id, value) === written)
      secrets.set(id, value);
    else if (isSourceId(id)) unknown.sources.push(id.split(" ")[0]!);
    else unknown.keys.push(id);
  }
  return { secrets, unknown };
}

/**
 * Writes new values for the secrets. It changes no other byte if it can, so that export and apply
 * give the same revision again. The edit in place is checked by parsing its result.
 */
export function replaceInlineSecrets(text: string, next: InlineSecrets): string {
  if (next.size === 0) return text;

  let wanted = parseYaml("", Buffer.from(text)).value;
  for (const [id, secret] of next) wanted = withValue(wanted, findSecretPath(id), secret);

  const edited = replaceScalars(text, next);
  const value = parseYaml("", Buffer.from(edited)).value;
  if (canonicalText(value) === canonicalText(wanted)) return edited;

  // The edit in place has failed, so the whole text is written anew. This happens if a secret comes
  // from a merge key, is written with escapes, or has an alias elsewhere.
  const written = stringify(wanted, { lineWidth: 0, aliasDuplicateObjects: false });
  return withExportMark(written, readExportMark(Buffer.from(text)));
}

/** Copies each mapping on the path, because an alias may share it with another place. */
function withValue(mapping: unknown, [key, ...rest]: readonly string[], value: string): unknown {
  if (key === undefined) return value;
  return { ...(mapping as Written), [key]: withValue(valueAt(mapping, [key]), rest, value) };
}

/** Replaces each secret in place, and keeps the quotes around it. */
function replaceScalars(text: string, next: InlineSecrets): string {
  const document = parseDocument(text, { merge: true });
  const places = [...next].flatMap(([id, secret]) => {
    const node = document.getIn(findSecretPath(id), true);
    if (!isScalar(node) || !node.range) return [];
    return { from: node.range[0], to: node.range[1], old: String(node.value), secret };
  });

  let edited = text;
  // From the end of the text backwards, so that the earlier positions stay valid.
  for (const { from, to, old, secret } of places.sort((a, b) => b.from - a.from)) {
    const scalar = text.slice(from, to).replace(old, () => secret);
    edited = edited.slice(0, from) + scalar + edited.slice(to);
  }
  return edited;
}

export const NOT_SHOWN = "(not shown)";
/**
 * Matches `secret: VALUE` or `secrets: VALUE`. The groups are the text before the value, and the
 * value.
 */
const SECRET_FIELD = /(\bsecrets?["']?\s*:\s*)([^\s,}]+)/g;
/** Matches `://user:PASSWORD` before an `@`, with the same two groups. */
const URL_PASSWORD = /(:\/\/[^\s/:@]*:)([^\s/@]+)(?=@)/g;
/**
 * A secret is searched for in other text only if it has this many characters. A shorter one may be
 * an ordinary word too.
 */
const SEARCHED_MIN = 16;
const LIKE_A_SECRET = new RegExp(`[A-Za-z\\d+/=]{${SEARCHED_MIN},}`);
/**
 * A secret that is written in several lines, or with escapes, is recognised by pieces of at least
 * this many characters.
 */
const PIECE_MIN = 8;
/**
 * Matches a Base64 word as key generators write it. It finds secrets that the parser misses: in a
 * comment, or after a typo.
 */
const GENERATED_SECRET = /(?<![^\s"'])[A-Za-z\d+/]{22,}={1,2}(?![^\s"',;}])/g;
const BASE64_WORD = /[A-Za-z\d+/]+={0,2}/g;

/**
 * Replaces all secrets by the placeholder, for a checkout. Comments are masked too, since they may
 * contain a former key.
 */
export function withoutSecrets(text: string): string {
  const secrets = readInlineSecrets(text);
  const kept = new Map([...secrets].map(([id, value]) => [id, withPlaceholder(id, value)]));
  const searched = listSecretValues(secrets).filter((secret) => secret.length >= SEARCHED_MIN);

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

function listSecretValues(secrets: InlineSecrets): string[] {
  return [...secrets].flatMap(([id, value]) =>
    isSourceId(id) ? listSecretParameters(value) : value,
  );
}

/** Returns a function that masks the secrets in a line of any of these configurations. */
export function createSecretMask(texts: readonly string[]): (line: string) => string {
  const secrets = new Set(texts.flatMap((text) => listSecretValues(readInlineSecrets(text))));
  secrets.delete(KEPT_SECRET);
  const searched = [...secrets].filter((secret) => secret.length >= SEARCHED_MIN);
  const joined = [...secrets].join(" ");
  const isSecret = (word: string): boolean =>
    secrets.has(word) || (word.length >= PIECE_MIN && joined.includes(word));

  // First mask what is in the position of a secret. Then mask the known secrets anywhere in the
  // line, words that look generated, and pieces of known secrets.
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
