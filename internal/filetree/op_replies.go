package filetree

// ReplyNumbers returns the numbers of the oldest and the newest recorded reply, or zeros if there is none. Replies are
// numbered in the order in which they were recorded.
func (t *Tree) ReplyNumbers() (oldest, newest uint64) {
	for seq := range mapFrom(&t.order, 0) {
		return uint64(seq), t.seq
	}

	return 0, 0
}

func (t *Tree) expireReplies(o *Op) {
	for t.order.n > 0 {
		if oldest, _ := t.ReplyNumbers(); oldest > o.Aux {
			return
		}

		t.dropOldestReply()
	}
}

func (t *Tree) dropOldestReply() {
	for seq, key := range mapFrom(&t.order, 0) {
		mapDelete(&t.order, t.by, seq)
		mapDelete(&t.replies, t.by, key)
		t.meta -= metaReply

		return
	}
}
