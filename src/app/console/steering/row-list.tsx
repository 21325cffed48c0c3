// SPDX-License-Identifier: Apache-2.0
/**
 * A form section with rows of fields that the user can add and remove, such as addresses with their
 * places.
 */
import { Field, type FieldProps } from "../parts/form.tsx";

interface RowListProps<Key extends string, Row extends Readonly<Record<Key, string>>> {
  readonly noun: string;
  readonly rows: readonly Row[];
  readonly least?: number;
  readonly empty: Row;
  readonly hint: string;
  readonly fields: (index: number) => Readonly<Record<Key, FieldProps>>;
  readonly onChange: (rows: readonly Row[]) => void;
}

export function RowList<Key extends string, Row extends Readonly<Record<Key, string>>>(
  props: RowListProps<Key, Row>,
) {
  const { noun, rows, least = 0, empty, hint, fields, onChange } = props;
  return (
    <div class="stack">
      {rows.map((row, i) => (
        <div key={i} class="steering-row">
          {(Object.entries(fields(i)) as [Key, FieldProps][]).map(([key, field]) => (
            <Field
              {...field}
              key={key}
              value={row[key]}
              onInput={(text) => onChange(rows.with(i, { ...row, [key]: text }))}
            />
          ))}
          {rows.length > least && (
            <button
              type="button"
              class="quiet"
              aria-label={`Remove ${noun} ${i + 1}`}
              onClick={() => onChange(rows.toSpliced(i, 1))}
            >
              ×
            </button>
          )}
        </div>
      ))}
      <div class="row">
        <button type="button" class="small" onClick={() => onChange([...rows, empty])}>
          Add {noun}
        </button>
        <span class="hint">{hint}</span>
      </div>
    </div>
  );
}
