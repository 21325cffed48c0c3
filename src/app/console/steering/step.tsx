// SPDX-License-Identifier: Apache-2.0
/**
 * Shared code of the dialogs that steer a name or change a machine. Each makes its change with a
 * single API request, a "step". This file sends the dry run and the change, offers the undo, and
 * has the fields for addresses and places.
 */

import { type ApiCall, apiCall } from "../../../base/common/api.ts";
import type { ProblemCode } from "../../../runtime/http/problem.ts";
import type { ResultDocument } from "../../../state/documents/schema-resources.ts";
import { Refusal, request, rewordUndoConflict } from "../data/client.ts";
import { sendApiChange } from "../data/documents.ts";
import { showMessage } from "../parts/dialog.tsx";
import { Field } from "../parts/form.tsx";
import { absentText } from "../parts/words.ts";
import { useIds } from "./frame.tsx";
import { RowList } from "./row-list.tsx";
import { withForceIfNeeded } from "./trial.ts";

export type Step<Result> = (query: {
  readonly dryRun?: true;
  readonly force: boolean;
}) => ApiCall<Result>;

export interface Tried<Result> {
  readonly step: Step<Result>;
  readonly result: Result;
  /** The server accepts the step only with `force`, because names would lose addresses. */
  readonly needsForce: boolean;
}

export function tryStep<Result>(step: Step<Result>): Promise<Tried<Result>> {
  return withForceIfNeeded(async (force) => {
    const { data } = await request(step({ dryRun: true, force }));
    return { step, result: data, needsForce: force };
  });
}

export async function commitStep<Result extends Pick<ResultDocument, "change" | "absent" | "late">>(
  { step, needsForce }: Tried<Result>,
  close: () => void,
  describe: (result: Result) => string,
): Promise<Result> {
  const { data } = await sendApiChange(step({ force: needsForce }));
  close();
  const absent = absentText(data);
  showMessage(`${describe(data)}${absent}`, createUndo(data), absent !== "");
  return data;
}

export function createUndo({ change: id }: Pick<ResultDocument, "change">) {
  return id === undefined
    ? undefined
    : () =>
        sendApiChange(apiCall("undoChange", { params: { change: id } })).catch(rewordUndoConflict);
}

/** Replacements for error texts whose advice works only on the command line. */
const FORM_TEXTS: Partial<Record<ProblemCode, string>> = {
  "already-steered": "This name is steered already.",
  "place-required": "The place of this address is not known: add a city or an airport.",
};

/**
 * Rewrites a refusal whose message only repeats its first error, so that the text appears once, at
 * its field.
 */
export function moveMessageToFields(refusal: Refusal): Refusal {
  if (refusal.errors[0]?.detail !== refusal.message) return refusal;
  const errors = refusal.errors.map(({ field, detail, code }) => {
    return { field, detail: (code && FORM_TEXTS[code]) ?? detail };
  });
  const reasons = errors.map(({ detail }) => detail);
  return new Refusal({ detail: "Correct the marked fields.", reasons, errors });
}

export const NO_ADDRESS = { address: "", place: "" };
export type AddressRow = typeof NO_ADDRESS;

/**
 * Errors name rows by their index in the request, so empty rows must be dropped from the form as
 * well as from the request.
 */
export const dropEmptyRows = (rows: readonly AddressRow[]): readonly AddressRow[] =>
  rows.filter(({ address, place }) => (address + place).trim() !== "");

export function AddressRows(props: {
  rows: readonly AddressRow[];
  onChange: (rows: readonly AddressRow[]) => void;
  hint?: string;
}) {
  const {
    rows,
    onChange,
    hint = "If you leave it empty, it is proposed from the address.",
  } = props;
  const pops = useIds("pops");
  return (
    <RowList
      noun="address"
      rows={rows}
      least={1}
      empty={NO_ADDRESS}
      onChange={onChange}
      hint={`A place is a city, an airport code or a POP. ${hint}`}
      fields={(i) => ({
        address: {
          label: `Address ${i + 1}`,
          name: `addresses.${i}.address`,
          placeholder: "IPv4 or IPv6",
          isRequired: i === 0,
        },
        place: {
          label: `Place ${i + 1}`,
          name: `addresses.${i}.place`,
          placeholder: i % 2 === 0 ? "such as Frankfurt" : "such as IAD",
          suggestions: pops,
        },
      })}
    />
  );
}

export function PoolField({ hint }: { hint: string }) {
  return <Field label="Pool" name="pool" suggestions={useIds("pools")} hint={hint} isRequired />;
}
