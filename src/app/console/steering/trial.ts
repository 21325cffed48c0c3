// SPDX-License-Identifier: Apache-2.0
/** The requests for a change of a resource: its dry run, and the change itself. */
import type {
  ResourceDocument,
  ResultDocument,
} from "../../../state/documents/schema-resources.ts";
import { apiPath, Refusal, refusalOf, request } from "../data/client.ts";
import { change } from "../data/documents.ts";
import { fieldIn, isMapping, merged, patchOf } from "./difference.ts";

export type Kind = "pops" | "probes" | "maps" | "pools" | "policies" | "endpoints" | "names";

export const KIND_WORDS: Readonly<Record<Kind, string>> = {
  pops: "POP",
  probes: "probe",
  maps: "map",
  pools: "pool",
  endpoints: "endpoint",
  policies: "policy",
  names: "steered name",
};

export interface ResourceEdit {
  readonly kind: Kind;
  /** `edge`, `edge/fra1` or `www.example.org.` */
  readonly id: string;
  /** What the person has seen, from `readResource`; null for a new one. */
  readonly before: ResourceDocument | null;
  /** As in azimuth.yaml; null deletes it. */
  readonly value: unknown;
  /** In place of `value`: it returns to what the files say. */
  readonly reset?: boolean;
  /** Deletes the records that are in the way of a steered name. */
  readonly replace?: boolean;
  /** Also deletes what loses its last user. */
  readonly prune?: boolean;
}

export function resourcePath(kind: Kind, id: string): string {
  return apiPath(["resources", kind, ...(kind === "endpoints" ? id.split("/") : [id])]);
}

export async function readResource(kind: Kind, id: string): Promise<ResourceDocument> {
  return (await request<ResourceDocument>("GET", resourcePath(kind, id))).data;
}

/** A change that has passed its dry run. */
export interface Trial {
  /** After a conflict it starts from the version of the other writer. */
  readonly edit: ResourceEdit;
  /** After a conflict: the value that the person had seen. */
  readonly seen?: unknown;
  /** Names would lose addresses; the warnings say which. */
  readonly needsForce: boolean;
  readonly result: ResultDocument;
}

function bodyOf({ kind, id, before, value, reset }: ResourceEdit) {
  const old = before?.value ?? null;
  const named = { kind, id, ...(old === null ? { ifNoneMatch: "*" } : { ifMatch: before!.etag }) };
  if (reset) return { changes: [{ ...named, reset }] };
  if (value === null) return { changes: [{ ...named, delete: true }] };
  // A pool may have more endpoints than a request can carry.
  const isPatch = kind === "pools" && isMapping(old) && isMapping(value);
  return { changes: [{ ...named, ...(isPatch ? { set: patchOf(old, value) } : { value }) }] };
}

/** A dry run that is refused for lack of force is repeated with it, so that a person sees what it does. */
export function withForceIfNeeded<T>(run: (force: boolean) => Promise<T>): Promise<T> {
  return run(false).catch((error) => {
    if (!refusalOf(error).errors.some(({ field }) => field === "force")) throw error;
    return run(true);
  });
}

function dryRun(edit: ResourceEdit): Promise<Trial> {
  return withForceIfNeeded(async (force) => {
    const path = apiPath(["resources"], {
      dryRun: true,
      force,
      replace: edit.replace,
      prune: edit.prune,
    });
    const { data } = await request<ResultDocument>("POST", path, { body: bodyOf(edit) });
    return { edit, needsForce: force, result: data };
  });
}

/** The dry run of the same change on the version that another writer has left. */
async function dryRunOnTheirs(edit: ResourceEdit): Promise<Trial> {
  const theirs = await readResource(edit.kind, edit.id).catch((error) => {
    if (refusalOf(error).status !== 404) throw error;
    return null;
  });
  const seen = edit.before?.value ?? null;
  const value = merged(seen, edit.value, theirs?.value);
  return { ...(await dryRun({ ...edit, before: theirs, value })), seen };
}

/** Rejects with a `Refusal` whose fields are paths inside the resource, or `id`. */
export async function tryEdit(edit: ResourceEdit): Promise<Trial> {
  try {
    return await dryRun(edit).catch((error) => {
      if (refusalOf(error).status !== 412 || edit.before === null) throw error;
      return dryRunOnTheirs(edit);
    });
  } catch (error) {
    throw atFields(edit, refusalOf(error));
  }
}

function atFields({ kind, id, before }: ResourceEdit, refusal: Refusal): Refusal {
  const { status, message, reasons } = refusal;
  const errors = refusal.errors.map(({ field, detail }) => {
    const own = fieldIn(kind, id, field);
    if (own === null) return { field: `/${field}`, detail };
    // A rule stands in a row of the form, so its path would only be in the way.
    const text = own.startsWith("match.") ? detail.replace(`${field}: `, "") : detail;
    return { field: own === "" && detail === message ? "id" : own, detail: text };
  });
  if (status === 412 && before === null) errors.push({ field: "id", detail: message });
  const isSaidTwice = errors.length === 1 && errors[0]!.detail === message;
  return new Refusal({
    status,
    detail: isSaidTwice ? "Correct the marked fields." : message,
    reasons: isSaidTwice ? [message] : reasons,
    errors,
  });
}

/** Makes the change. If another writer was faster, it gives a new trial instead. */
export async function commit({ edit, needsForce }: Trial): Promise<ResultDocument | Trial> {
  const path = apiPath(["resources"], {
    force: needsForce,
    replace: edit.replace,
    prune: edit.prune,
  });
  try {
    return (await change<ResultDocument>("POST", path, { body: bodyOf(edit) })).data;
  } catch (error) {
    const { status, errors } = refusalOf(error);
    if (status === 412 || errors.some(({ field }) => field === "force")) return tryEdit(edit);
    throw error;
  }
}
