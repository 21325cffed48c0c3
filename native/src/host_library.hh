// SPDX-License-Identifier: Apache-2.0
//
// Looks up functions of the libraries that are built into Node.js, such as OpenSSL.
//
// The addon is built without their headers, and is loaded by other versions of Node.js than the one
// that built it. So each function is declared where it is used and looked up by name. If one is
// missing, JavaScript does the work.
#pragma once
#include <dlfcn.h>

namespace azimuth {

// Base of a table of functions, each a member such as `int (*open)(int) = find("open")`.
struct HostLibrary {
  // The address of a function, which converts to any function pointer type.
  struct Found {
    void* address;
    template <typename Function>
    operator Function*() const noexcept {
      return reinterpret_cast<Function*>(address);
    }
  };

  Found find(const char* name) noexcept {
    void* address = dlsym(RTLD_DEFAULT, name);
    is_whole = is_whole && address != nullptr;
    return {address};
  }

  // False if any function was not found.
  bool is_whole = true;
};

}  // namespace azimuth
