// SPDX-License-Identifier: Apache-2.0
/** The dialog that deletes an RRset, or the records of it that the user ticks. */
import { useState } from "preact/hooks";
import type { RecordRow } from "../../../features/zones/schemas.ts";
import { Check, Form } from "../parts/form.tsx";
import { countText, shorten } from "../parts/words.ts";
import { Conflict, replaceSet, rrsetToText } from "./changes.ts";
import { Data, dataText, Versions } from "./lines.tsx";
import { secondsText } from "./names.ts";

const LETTERS_MAX = 200;

export function Removal(props: { zone: string; set: RecordRow; close: () => void }) {
  const { zone, close } = props;
  const [set, setSet] = useState(props.set);
  const [chosen, choose] = useState<ReadonlySet<string>>(new Set(set.data));
  const after = { ...set, data: set.data.filter((rdata) => !chosen.has(rdata)) };
  const count = set.data.length - after.data.length;

  const remove = async (): Promise<void> => {
    const portion = after.data.length === 0 ? "" : `${countText(count, "record")} of `;
    try {
      await replaceSet(zone, `Deleted ${portion}${rrsetToText(set)}`, { before: set, after });
      close();
    } catch (error) {
      if (!(error instanceof Conflict)) throw error;
      setSet(error.theirs);
    }
  };

  const tick = (data: string, isTicked: boolean): void =>
    choose(new Set(isTicked ? [...chosen, data] : [...chosen].filter((rdata) => rdata !== data)));
  const hasConflict = set !== props.set;
  return (
    <Form
      submit={`Delete ${countText(count, "record")}`}
      isDangerous
      isBlocked={count === 0}
      onSubmit={remove}
      onCancel={close}
    >
      {hasConflict && <Versions theirs={set} mine={after} />}
      {set.data.length === 1 && !hasConflict ? (
        <Data set={set} />
      ) : (
        <div>
          {set.data.map((data) => (
            <Check
              key={data}
              name="chosen"
              label={<code>{shorten(dataText(set.type, data), LETTERS_MAX)}</code>}
              initial={chosen.has(data)}
              onInput={(isTicked) => tick(data, isTicked)}
            />
          ))}
        </div>
      )}
      {count > 0 && (
        <p class="hint">Resolvers may keep the old answer for up to {secondsText(set.ttl)}.</p>
      )}
    </Form>
  );
}
