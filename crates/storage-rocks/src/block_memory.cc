// An allocator for RocksDB's blocks that calls the functions that `block_memory.rs` names.

#include <cstddef>
#include <memory>
#include <new>

#include "rocksdb/c.h"
#include "rocksdb/memory_allocator.h"

// As in RocksDB's `db/c.cc`, which keeps it private.
struct rocksdb_memory_allocator_t {
  std::shared_ptr<rocksdb::MemoryAllocator> rep;
};

// `HeapFunctions` in `block_memory.rs`.
struct HeapFunctions {
  void* (*allocate)(size_t size);
  void (*deallocate)(void* block);
  size_t (*usable_size)(const void* block);
};

namespace {

class BlockMemory final : public rocksdb::MemoryAllocator {
 public:
  explicit BlockMemory(const HeapFunctions& heap) : heap_(heap) {}

  const char* Name() const override { return "HoldfastBlockMemory"; }

  void* Allocate(size_t size) override {
    void* block = heap_.allocate(size);
    if (!block) throw std::bad_alloc();
    return block;
  }

  void Deallocate(void* block) override { heap_.deallocate(block); }

  // The cache charges this, so that its limit includes what the allocator rounds up.
  size_t UsableSize(void* block, size_t) const override { return heap_.usable_size(block); }

 private:
  const HeapFunctions heap_;
};

}  // namespace

extern "C" void holdfast_set_block_memory(rocksdb_lru_cache_options_t* options, const HeapFunctions* heap) noexcept {
  // It is never destroyed, because each block has a plain pointer to it.
  static auto* const allocator = new rocksdb_memory_allocator_t{std::make_shared<BlockMemory>(*heap)};
  rocksdb_lru_cache_options_set_memory_allocator(options, allocator);
}
