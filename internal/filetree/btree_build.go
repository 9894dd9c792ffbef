package filetree

import "slices"

// mapBuilder builds a map from items in ascending order, from the leaves up.
type mapBuilder[K ordered[K], V any] struct {
	form *itemCodec[K, V]
	to   *Writer // takes each leaf as soon as it is full; if it is nil, the leaves stay in memory

	n      int           // number of items
	last   K             // the highest key
	items  []pair[K, V]  // of the leaf that is being filled
	leaves []*page[K, V] // those that are complete
	keys   []K           // the first key of each of leaves
}

// add appends an item. It returns errOrder if the key is not above all former ones, or an error of the file.
func (b *mapBuilder[K, V]) add(k K, v V) error {
	if b.n > 0 && b.last.compare(k) >= 0 {
		return errOrder
	}
	b.n, b.last, b.items = b.n+1, k, append(b.items, pair[K, V]{k, v})
	if len(b.items) < fanout {
		return nil
	}
	return b.endLeaf()
}

func (b *mapBuilder[K, V]) endLeaf() error {
	items := b.items
	b.keys, b.items = append(b.keys, items[0].key), items[:0]
	if b.to == nil {
		b.leaves = append(b.leaves, newPage(&bnode[K, V]{by: onDisk(), items: slices.Clone(items)}))
		return nil
	}
	if err := encodeLeaf(b.to, items, b.form); err != nil {
		return err
	}
	at := &nodeLocation[K, V]{in: b.to.in, form: b.form}
	b.leaves = append(b.leaves, at.page())
	return at.write(b.to)
}

// finish puts branches above the leaves, and stores the result in m. The branches are only in memory.
func (b *mapBuilder[K, V]) finish(m *bmap[K, V]) error {
	if len(b.items) > 0 {
		if err := b.endLeaf(); err != nil {
			return err
		}
	}
	level, keys := b.leaves, b.keys
	for len(level) > 1 {
		var above []*page[K, V]
		var firstKeys []K
		for i := 0; i < len(level); i += fanout {
			end := min(i+fanout, len(level))
			n := &bnode[K, V]{by: onDisk(), kids: slices.Clone(level[i:end]), keys: slices.Clone(keys[i:end])}
			above, firstKeys = append(above, newPage(n)), append(firstKeys, keys[i])
		}
		level, keys = above, firstKeys
	}
	if m.n = b.n; b.n > 0 {
		m.root = level[0]
	}
	return nil
}
