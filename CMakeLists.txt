# SPDX-License-Identifier: Apache-2.0
#
# The C++ side: the addon, native/build/azimuth.node, and tests of what it is made of. Nothing else
# of the server needs this file.
#
#   npm run build:native              the addon
#   npm run build:native -- --test    the tests too, and runs them
#
# The addon is left out where the headers of Node-API are not installed (npm ci brings them): the
# rest still builds, so that the layout can be checked with a compiler alone.
cmake_minimum_required(VERSION 3.25)
project(azimuth LANGUAGES CXX)

set(CMAKE_CXX_STANDARD 20)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
if(NOT CMAKE_BUILD_TYPE AND NOT CMAKE_CONFIGURATION_TYPES)
  set(CMAKE_BUILD_TYPE Release)
endif()

set(NODE_API_HEADERS "${CMAKE_CURRENT_SOURCE_DIR}/node_modules/node-api-headers/include"
  CACHE PATH "Folder with node_api.h")
set(NODE_ADDON_API "${CMAKE_CURRENT_SOURCE_DIR}/node_modules/node-addon-api"
  CACHE PATH "Folder with napi.h")

add_library(azimuth_options INTERFACE)
# `native/` is the one include folder, so that a generated header is always named as "gen/….hh".
target_include_directories(azimuth_options INTERFACE "${CMAKE_CURRENT_SOURCE_DIR}/native")
if(CMAKE_CXX_COMPILER_ID MATCHES "GNU|Clang")
  target_compile_options(azimuth_options INTERFACE
    -Wall -Wextra -Wpedantic -Wconversion -Wshadow -Werror)
endif()

# What the addon is made of, without Node. Built into each user, since each has options of its own.
set(azimuth_sources
  native/src/stream/admission.cc native/src/udp/batch.cc native/src/udp/cpus.cc
  native/src/udp/pump.cc native/src/stream/proxy_header.cc native/src/udp/socket.cc
  native/src/udp/slow_pipe.cc
  native/src/stream/stream_pump.cc native/src/stream/stream_serve.cc native/src/udp/triage.cc)
set(kernel_sources
  native/src/kernel/access.cc
  native/src/kernel/answer.cc native/src/kernel/cached.cc native/src/kernel/chaos.cc
  native/src/kernel/choose.cc native/src/kernel/affinity.cc native/src/kernel/cookie.cc
  native/src/kernel/draw.cc native/src/kernel/members.cc native/src/kernel/denial.cc
  native/src/kernel/denial_search.cc native/src/kernel/edns.cc native/src/kernel/hints.cc
  native/src/kernel/identity.cc native/src/kernel/judge.cc native/src/kernel/kernel.cc
  native/src/kernel/limit.cc native/src/kernel/locate.cc native/src/kernel/lookup.cc
  native/src/kernel/options.cc native/src/kernel/parse.cc native/src/kernel/pick.cc
  native/src/kernel/records.cc native/src/kernel/reflect.cc native/src/kernel/respond.cc
  native/src/kernel/settings.cc native/src/kernel/sha1.cc
  native/src/kernel/throttle.cc native/src/kernel/transfer.cc native/src/kernel/variants.cc
  native/src/kernel/writer.cc)
set(image_sources
  native/src/image/image.cc native/src/image/image_chain.cc native/src/image/image_denial.cc
  native/src/image/image_map.cc native/src/image/image_steering.cc
  native/src/image/image_variants.cc native/src/image/image_zone.cc)
set(zone_sources
  native/src/zones/sha256.cc native/src/zones/small_zone.cc native/src/zones/small_zone_build.cc
  native/src/zones/small_zone_check.cc native/src/zones/small_zone_fields.cc
  native/src/zones/small_zone_nodes.cc native/src/zones/small_zone_params.cc
  native/src/zones/small_zone_scan.cc native/src/zones/record_run.cc)

# The kernel is many small functions in many files. No -march: one file serves every x86-64 and
# arm64, and what the kernel does is not what wide registers are good at.
include(CheckIPOSupported)
check_ipo_supported(RESULT have_ipo OUTPUT ipo_output LANGUAGES CXX)

# Reading these takes most of the time of each small file, so they are precompiled. azimuth_plain goes
# without, so that a file which forgets an include of its own is still found.
set(common_headers <algorithm> <array> <atomic> <bit> <memory> <optional> <span>)

if(EXISTS "${NODE_API_HEADERS}/node_api.h" AND EXISTS "${NODE_ADDON_API}/napi.h")
  set(handle_sources
    native/src/addon/addon.cc native/src/addon/notice.cc native/src/addon/spawn.cc
    native/src/addon/kernel_handle.cc native/src/addon/pump_handle.cc native/src/addon/query_sockets.cc
    native/src/addon/image_handle.cc native/src/addon/bpf.cc native/src/addon/xdp_program.cc
    native/src/addon/ecdsa.cc native/src/stream/http2.cc native/src/addon/icmp.cc
    native/src/addon/writers.cc native/src/addon/xdp_link.cc
    native/src/addon/pacer.cc native/src/addon/sessions_handle.cc native/src/stream/tls.cc
    native/src/addon/stream_handle.cc native/src/addon/xdp_handle.cc native/src/addon/zone_handle.cc)
  set(addon_sources ${handle_sources} ${azimuth_sources} ${kernel_sources} ${image_sources} ${zone_sources})
  add_library(azimuth MODULE ${addon_sources})
  # Known to be wrong in one comparison: test/parity must find it. Built by that test alone.
  add_library(azimuth_planted MODULE EXCLUDE_FROM_ALL ${addon_sources})
  target_compile_definitions(azimuth_planted PRIVATE AZIMUTH_PLANTED_DIFFERENCE)
  # For parity under the sanitizers, which test/slow/kernel/sanitized.test.ts loads into Node. All but the
  # surface of Node-API is the library that the native tests have.
  add_library(azimuth_sanitized MODULE EXCLUDE_FROM_ALL ${handle_sources})
  target_link_libraries(azimuth_sanitized PRIVATE azimuth_checked)
  set_target_properties(azimuth PROPERTIES INTERPROCEDURAL_OPTIMIZATION ${have_ipo})
  # It is asked a few questions by one test: what counts is how soon it is compiled.
  target_compile_options(azimuth_planted PRIVATE -O0)
  foreach(addon IN ITEMS azimuth azimuth_planted azimuth_sanitized)
    target_link_libraries(${addon} PRIVATE azimuth_options ${CMAKE_DL_LIBS})
    target_precompile_headers(${addon} PRIVATE <napi.h> ${common_headers})
    # Foreign headers are not held to our warnings.
    target_include_directories(${addon} SYSTEM PRIVATE "${NODE_API_HEADERS}" "${NODE_ADDON_API}")
    target_compile_definitions(${addon} PRIVATE
      NAPI_VERSION=8 NODE_ADDON_API_DISABLE_CPP_EXCEPTIONS NODE_ADDON_API_DISABLE_DEPRECATED
      # Calls of Node-API fail in a thread that is being terminated, which would abort the process.
      NODE_API_SWALLOW_UNTHROWABLE_EXCEPTIONS)
    target_compile_options(${addon} PRIVATE -fno-exceptions -fno-rtti)
    set_target_properties(${addon} PROPERTIES
      PREFIX "" SUFFIX ".node"
      CXX_VISIBILITY_PRESET hidden
      LIBRARY_OUTPUT_DIRECTORY "${CMAKE_CURRENT_BINARY_DIR}")
  endforeach()
else()
  message(STATUS "no addon: the headers of Node-API are not in ${NODE_API_HEADERS}")
endif()

# `cmake --install native/build --strip --prefix <folder>`: the addon alone, without symbols. Images
# and platform packages are made of it (docs/internals/packaging.md).
if(TARGET azimuth)
  install(TARGETS azimuth LIBRARY DESTINATION .)
endif()

enable_testing()

# The list is read again at each build, so a header that a generator adds is not forgotten.
file(GLOB generated_headers RELATIVE "${CMAKE_CURRENT_SOURCE_DIR}/native" CONFIGURE_DEPENDS
  "${CMAKE_CURRENT_SOURCE_DIR}/native/gen/*.hh")
set(includes "// Written by CMakeLists.txt.\n#pragma once\n")
foreach(header IN LISTS generated_headers)
  string(APPEND includes "#include \"${header}\"\n")
endforeach()
file(CONFIGURE OUTPUT "${CMAKE_CURRENT_BINARY_DIR}/generated_headers.hh" CONTENT "${includes}" @ONLY)

add_executable(layout_test native/test/layout_test.cc)
target_include_directories(layout_test PRIVATE "${CMAKE_CURRENT_BINARY_DIR}")
target_link_libraries(layout_test PRIVATE azimuth_options)
add_test(NAME layout COMMAND layout_test)
set_tests_properties(layout PROPERTIES PASS_REGULAR_EXPRESSION "fingerprint 0x[0-9a-f]+")

# Under the sanitizers where the compiler has them: what they find in a test is a failure.
include(CheckCXXSourceCompiles)
# Little optimisation: the sanitizers lose nothing, and it compiles in half the time.
set(sanitize -O1 -fsanitize=address,undefined -fno-sanitize-recover=all -fno-omit-frame-pointer)
# These call hooks of the addon, which has no type information for the check of virtual calls.
set_source_files_properties(native/src/stream/stream_pump.cc native/src/stream/stream_serve.cc
  PROPERTIES COMPILE_OPTIONS -fno-sanitize=vptr)
set(CMAKE_REQUIRED_FLAGS "-fsanitize=address,undefined")
check_cxx_source_compiles("int main() { return 0; }" have_sanitizers)
unset(CMAKE_REQUIRED_FLAGS)
if(have_sanitizers AND TARGET azimuth_sanitized)
  target_compile_options(azimuth_sanitized PRIVATE ${sanitize})
  target_link_options(azimuth_sanitized PRIVATE ${sanitize})
endif()

find_package(Threads REQUIRED)

# What the addon is made of once more, for tests: with the sanitizers, and with spans and arrays that
# look at their indices. Compiled once for all of them.
add_library(azimuth_checked STATIC EXCLUDE_FROM_ALL
  ${azimuth_sources} ${kernel_sources} ${image_sources} ${zone_sources})
target_link_libraries(azimuth_checked PUBLIC azimuth_options)
target_compile_definitions(azimuth_checked PUBLIC _GLIBCXX_ASSERTIONS)
target_precompile_headers(azimuth_checked PRIVATE ${common_headers})
set_target_properties(azimuth_checked PROPERTIES POSITION_INDEPENDENT_CODE ON)
if(have_sanitizers)
  target_compile_options(azimuth_checked PUBLIC ${sanitize})
  target_link_options(azimuth_checked PUBLIC ${sanitize})
endif()

# Each test is one file with a main; it ends with 0 if all holds.
foreach(name IN ITEMS cpus pacer socket pump triage)
  add_executable(${name}_test native/test/${name}_test.cc)
  target_link_libraries(${name}_test PRIVATE azimuth_checked Threads::Threads)
  add_test(NAME ${name} COMMAND ${name}_test)
  set_tests_properties(${name} PROPERTIES TIMEOUT 60)
endforeach()
# It starts a thread, which the library may not.
target_sources(pacer_test PRIVATE native/src/addon/pacer.cc)

set(golden_images "${CMAKE_CURRENT_SOURCE_DIR}/test/golden/image")
add_executable(kernel_test native/test/kernel_test.cc)
target_link_libraries(kernel_test PRIVATE azimuth_checked)
add_test(NAME kernel COMMAND kernel_test "${golden_images}"
  "${CMAKE_CURRENT_SOURCE_DIR}/test/fuzz/corpus/packet/known.hex")
set_tests_properties(kernel PROPERTIES TIMEOUT 60)
add_executable(stream_test native/test/stream_test.cc)
target_link_libraries(stream_test PRIVATE azimuth_checked)
add_test(NAME stream COMMAND stream_test "${golden_images}/steering.bin")
set_tests_properties(stream PROPERTIES TIMEOUT 60)

# ---- Memory safety: fuzzers, the opener's tests, and what the library parts may call. See
# docs/internals/fuzz.md.

# Fuzzers: libFuzzer where the compiler has it, else a driver that knows of no coverage. As tests
# they make a fixed number of runs; without a number libFuzzer goes on until it is stopped.
set(CMAKE_REQUIRED_FLAGS "-fsanitize=fuzzer")
check_cxx_source_compiles(
  "#include <cstddef>\n#include <cstdint>
   extern \"C\" int LLVMFuzzerTestOneInput(const uint8_t*, size_t) { return 0; }" have_libfuzzer)
unset(CMAKE_REQUIRED_FLAGS)
if(have_libfuzzer)
  target_compile_options(azimuth_checked PRIVATE -fsanitize=fuzzer-no-link)
  # A map has 2 × 65,537 buckets: to tell the fuzzer of each comparison takes most of its time.
  set_source_files_properties(native/src/image/image_map.cc PROPERTIES COMPILE_OPTIONS
    "-fno-sanitize-coverage=trace-cmp;-Wno-unused-command-line-argument")
endif()
# A run of `image` opens a whole table.
set(fuzz_runs_parse 500000 CACHE STRING "Runs of the fuzzer as a test")
set(fuzz_runs_lookup 500000 CACHE STRING "Runs of the fuzzer as a test")
set(fuzz_runs_respond 300000 CACHE STRING "Runs of the fuzzer as a test")
set(fuzz_runs_cached 300000 CACHE STRING "Runs of the fuzzer as a test")
set(fuzz_runs_zone 100000 CACHE STRING "Runs of the fuzzer as a test")
set(fuzz_runs_run 100000 CACHE STRING "Runs of the fuzzer as a test")
set(fuzz_runs_stream 50000 CACHE STRING "Runs of the fuzzer as a test")
set(fuzz_runs_image 20000 CACHE STRING "Runs of the fuzzer as a test")
foreach(source IN ITEMS main parse lookup respond cached image zone run stream)
  add_library(fuzz_objects_${source} OBJECT EXCLUDE_FROM_ALL native/fuzz/${source}.cc)
  target_link_libraries(fuzz_objects_${source} PRIVATE azimuth_checked)
  target_compile_definitions(fuzz_objects_${source} PRIVATE AZIMUTH_IMAGES="${golden_images}")
  if(have_libfuzzer)
    target_compile_options(fuzz_objects_${source} PRIVATE -fsanitize=fuzzer)
  endif()
endforeach()
function(add_fuzzer name source)
  add_executable(${name} $<TARGET_OBJECTS:fuzz_objects_${source}>)
  target_link_libraries(${name} PRIVATE azimuth_checked)
  if(have_libfuzzer)
    target_link_options(${name} PRIVATE -fsanitize=fuzzer)
  else()
    target_sources(${name} PRIVATE $<TARGET_OBJECTS:fuzz_objects_main>)
  endif()
endfunction()
foreach(name IN ITEMS parse lookup respond cached image zone run stream)
  set(seeds "${CMAKE_CURRENT_SOURCE_DIR}/test/fuzz/corpus/native-${name}")
  add_fuzzer(fuzz_${name} ${name})
  if(have_libfuzzer)
    # New findings go to the first folder, which is not the one that is checked in.
    file(MAKE_DIRECTORY "${CMAKE_CURRENT_BINARY_DIR}/corpus/${name}")
    add_test(NAME fuzz_${name} COMMAND fuzz_${name} -runs=${fuzz_runs_${name}} -max_total_time=60
      "${CMAKE_CURRENT_BINARY_DIR}/corpus/${name}" "${seeds}")
  else()
    add_test(NAME fuzz_${name} COMMAND fuzz_${name} ${fuzz_runs_${name}} "${seeds}")
  endif()
  set_tests_properties(fuzz_${name} PROPERTIES TIMEOUT 120)
endforeach()
target_sources(fuzz_stream PRIVATE native/src/stream/http2.cc)
target_link_libraries(fuzz_stream PRIVATE ${CMAKE_DL_LIBS})
if(have_libfuzzer)
  target_compile_options(fuzz_stream PRIVATE -fsanitize=fuzzer-no-link)
endif()
# Known to lack a bound check each: the fuzzers must find it. Built by test/fuzz alone. The file that
# lacks it stands in front of the library's.
foreach(pair IN ITEMS "parse:kernel:options" "image:image:image_zone" "image:image:image_steering")
  string(REPLACE ":" ";" pair "${pair}")
  list(GET pair 0 name)
  list(GET pair 1 folder)
  list(GET pair 2 source)
  add_fuzzer(planted_${source} ${name})
  target_sources(planted_${source} PRIVATE native/src/${folder}/${source}.cc)
  target_compile_definitions(planted_${source} PRIVATE AZIMUTH_PLANTED_FAULT)
  # The check that is left out may be the only caller of a function.
  target_compile_options(planted_${source} PRIVATE -Wno-unused-function)
  set_target_properties(planted_${source} PROPERTIES EXCLUDE_FROM_ALL TRUE)
endforeach()

# The opener over the golden images, sound and bad; and verdicts for test/fuzz, which compares them
# with those of the reference.
add_executable(image_test native/test/image_test.cc)
target_link_libraries(image_test PRIVATE azimuth_checked)
add_test(NAME image COMMAND image_test "${CMAKE_CURRENT_SOURCE_DIR}/test/golden")
set_tests_properties(image PROPERTIES TIMEOUT 60)

# Everything but the surface of Node-API, as the addon is compiled: what it calls from outside is
# read by test/fuzz, which finds no allocation and no exception in it.
add_library(azimuth_plain STATIC EXCLUDE_FROM_ALL
  ${azimuth_sources} ${kernel_sources} ${image_sources} ${zone_sources})
target_link_libraries(azimuth_plain PUBLIC azimuth_options)
target_compile_options(azimuth_plain PRIVATE -O2 -fno-exceptions -fno-rtti)
# Counts what is allocated while pump and kernel serve. Without sanitizers, which allocate too.
add_executable(allocation_test native/test/allocation_test.cc)
target_link_libraries(allocation_test PRIVATE azimuth_plain Threads::Threads)
add_test(NAME allocation COMMAND allocation_test "${golden_images}/steering.bin")
set_tests_properties(allocation PROPERTIES TIMEOUT 60)
# The same opener at full speed, for figures.
add_executable(image_speed EXCLUDE_FROM_ALL native/test/image_test.cc)
target_link_libraries(image_speed PRIVATE azimuth_plain)

# ---- bench/load: the load generator and the responder that is the limit ----
# Programs of the benchmark, which nothing of the server needs; a tree without them builds the rest.
if(EXISTS "${CMAKE_CURRENT_SOURCE_DIR}/bench/load")
  set(bench_default ON)
else()
  set(bench_default OFF)
endif()
option(AZIMUTH_BENCH "Build azimuth-load and bare-responder" ${bench_default})
if(AZIMUTH_BENCH)
  add_executable(azimuth-load
    bench/load/azimuth_load.cc bench/load/address.cc bench/load/connection.cc
    bench/load/generator.cc bench/load/options.cc bench/load/process_times.cc
    bench/load/question_file.cc)
  add_executable(bare-responder
    bench/load/bare_responder.cc bench/load/address.cc bench/load/question_file.cc)
  add_executable(overload-load EXCLUDE_FROM_ALL bench/load/overload_load.cc)
  foreach(program IN ITEMS azimuth-load bare-responder overload-load)
    target_link_libraries(${program} PRIVATE azimuth_options)
    set_target_properties(${program} PROPERTIES INTERPROCEDURAL_OPTIMIZATION ${have_ipo})
  endforeach()
  add_executable(load_test
    bench/load/load_test.cc bench/load/address.cc bench/load/options.cc
    bench/load/process_times.cc bench/load/question_file.cc)
  target_link_libraries(load_test PRIVATE azimuth_options Threads::Threads)
  if(have_sanitizers)
    target_compile_options(load_test PRIVATE ${sanitize})
    target_link_options(load_test PRIVATE ${sanitize})
  endif()
  add_test(NAME load COMMAND load_test)
  set_tests_properties(load PROPERTIES TIMEOUT 60)
endif()
