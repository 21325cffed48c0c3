// SPDX-License-Identifier: Apache-2.0
/** The type of a document, from the type that zod infers from its schema. */

/**
 * `T` as read-only data with only its named keys. A loose schema allows any other key, and with
 * that in the type the compiler would not find a misspelt one.
 */
export type Plain<T> = T extends readonly (infer Item)[]
  ? readonly Plain<Item>[]
  : T extends object
    ? { readonly [K in keyof T as unknown extends T[K] ? never : K]: Plain<T[K]> }
    : T;
