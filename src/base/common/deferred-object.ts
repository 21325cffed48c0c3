// SPDX-License-Identifier: Apache-2.0
/**
 * Creates zod schemas of objects whose fields are built only at their first use, to save memory.
 *
 * Each call of zod, even `optional` or `describe`, makes a schema of about 1 KiB, and the program has thousands.
 * A server needs few of them: it never checks its own replies, and a configuration leaves most sections out.
 *
 * `z.lazy` would hide the object from `extend`, `shape` and the readers of descriptions. An `import()` cannot
 * be awaited where a schema is used.
 */
import * as z from "zod";

type Fields = z.core.$ZodLooseShape;

const noOtherKey = z.never();
const anyOtherKey = z.unknown();

/** The same as `z.strictObject(makeFields())`. */
export function deferStrictObject<T extends Fields>(makeFields: () => T) {
  return deferObject(makeFields, noOtherKey) as z.ZodObject<z.util.Writeable<T>, z.core.$strict>;
}

/** The same as `z.looseObject(makeFields())`. */
export function deferLooseObject<T extends Fields>(makeFields: () => T) {
  return deferObject(makeFields, anyOtherKey) as z.ZodObject<z.util.Writeable<T>, z.core.$loose>;
}

function deferObject(makeFields: () => Fields, catchall: z.ZodType): z.ZodObject {
  // Zod copies the getter to derived schemas, and all of them must see the same fields.
  let fields: Fields | undefined;
  return new z.ZodObject({
    type: "object",
    get shape() {
      fields ??= makeFields();
      return fields;
    },
    catchall,
  });
}
