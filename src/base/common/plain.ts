// SPDX-License-Identifier: Apache-2.0
/**
 * A helper type that turns the type which zod infers from a schema into the type of a read-only
 * document.
 */

/**
 * `T` as read-only data with only its named keys. A loose schema allows any other key, and with
 * that in the type the compiler would not find a misspelt one.
 */
export type Plain<T> = T extends readonly (infer Item)[]
  ? readonly Plain<Item>[]
  : T extends object
    ? { readonly [K in keyof T as unknown extends T[K] ? never : K]: Plain<T[K]> }
    : T;
