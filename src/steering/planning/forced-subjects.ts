// SPDX-License-Identifier: Apache-2.0
/**
 * Finds the "subject" of a command about forced states: the POP, pool or endpoint that it names.
 *
 * Ambiguous or unknown ids are errors. An id that a POP and a pool share must be written `pop:fra`
 * or `pool:fra`. For an unknown id the most similar one is suggested, but not used.
 */

import { normaliseAddress } from "../../base/common/address.ts";
import { isHidden } from "../../base/common/alias-id.ts";
import { isStagedId, plainId } from "../../base/common/staged-id.ts";
import { suggestionText } from "../resource/suggest.ts";
import type { DesiredState } from "../resource/types.ts";
import { type ForcedSubject, SERVER, subjectText } from "./forced.ts";

/** Why an order is not carried out. `unknown` is set if no subject has the name. */
export interface ForcedRefusal {
  readonly refusal: string;
  readonly unknown: boolean;
}

const ID = "[A-Za-z0-9][A-Za-z0-9._-]{0,62}";
/** Endpoints from outside have longer ids: `cloud@2001:db8::7`, `eu:cache-7`. */
const MEMBER = "[A-Za-z0-9][A-Za-z0-9._:@-]{0,254}";
/**
 * Matches `fra`, `pop:fra`, `pool:edge`, `edge/fra1` and `endpoint:edge/fra1`. Its groups are the
 * scope, the id of a POP or pool, and `pool/endpoint`.
 */
const SUBJECT = new RegExp(`^(?:(?:(pop|pool):)?(${ID})|(?:endpoint:)?(${ID}/${MEMBER}))$`);

/**
 * Parses the name of a subject; null if it is malformed. `scope` is null if it can be a POP or a
 * pool. A name from a staged revision, one that is being rolled out, is reduced to its final name
 * (`www~12` to `www`), because a command applies to both versions (forced.ts).
 */
export function parseSubject(
  text: string,
): { readonly scope: ForcedSubject["scope"] | null; readonly id: string } | null {
  const match = SUBJECT.exec(plainId(text));
  if (match === null) return null;

  const [, scope, id, endpoint] = match;
  if (endpoint !== undefined) return { scope: "endpoint", id: endpoint };
  return { scope: (scope as "pop" | "pool" | undefined) ?? null, id: id! };
}

/** Whether an order can name it: a POP, a pool, an endpoint, or the address of a machine. */
export function isSubjectOrAddress(text: string): boolean {
  return parseSubject(text) !== null || normaliseAddress(text) !== null;
}

/** Finds the subject among `known` that a text names, or refuses with a suggestion. */
export function findSubject(
  text: string,
  known: readonly ForcedSubject[],
): ForcedSubject | ForcedRefusal {
  const parsed = parseSubject(text);
  const named = known.filter(
    ({ scope, id }) => id === parsed?.id && (parsed.scope === null || parsed.scope === scope),
  );
  // A POP or pool that is named `server` takes precedence over the server itself.
  const matches = named.length > 1 ? named.filter((subject) => subject !== SERVER) : named;

  if (matches.length === 1) return matches[0]!;
  if (matches.length > 1) {
    const names = matches.map(subjectText).join(" or ");
    return { refusal: `${text} is ambiguous: write ${names}`, unknown: false };
  }

  // Operators often type only the last part of an endpoint's name.
  const machines = known.filter(({ scope, id }) => scope === "endpoint" && id.endsWith(`/${text}`));
  const names = machines.map(subjectText).slice(0, MACHINES_NAMED);
  const hint =
    names.length > 0
      ? `; did you mean ${names.join(" or ")}?`
      : suggestionText(text, [...known.map(({ id }) => id), ...known.map(subjectText)]);
  return { refusal: `there is no POP, pool or endpoint ${text}${hint}`, unknown: true };
}

/** At most this many endpoints with the same last part are suggested. */
const MACHINES_NAMED = 5;

/**
 * Lists all subjects that can be forced. Those of a staged revision are included under their final
 * names.
 */
export function listConfiguredSubjects({
  pops,
  pools,
}: Pick<DesiredState, "pops" | "pools">): readonly ForcedSubject[] {
  const subjects = [
    ...pops.map(({ id }): ForcedSubject => ({ scope: "pop", id })),
    ...pools.map(({ id }): ForcedSubject => ({ scope: "pool", id })),
    ...pools.flatMap((pool) =>
      pool.endpoints.map(
        ({ id }): ForcedSubject => ({ scope: "endpoint", id: `${pool.id}/${id}` }),
      ),
    ),
    SERVER,
  ].filter(({ id }) => !isHidden(id));

  if (!pools.some(({ id }) => isStagedId(id))) return subjects;
  const plain = subjects.map((subject) =>
    subject === SERVER ? subject : { ...subject, id: plainId(subject.id) },
  );
  return [...new Map(plain.map((subject) => [subjectText(subject), subject])).values()];
}
