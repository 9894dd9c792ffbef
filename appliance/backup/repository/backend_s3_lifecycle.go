package repository

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/kopia/kopia/repo/blob"
	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/lifecycle"
)

// expiry returns the earliest date on which a lifecycle rule of a bucket deletes one of the given objects, or another
// one of their age. It is zero if no such rule is known, and for other backends.
func (s *store) expiry(ctx context.Context, objects ...blob.ID) (time.Time, error) {
	b, isBucket := s.backend.(*s3Backend)
	if !isBucket || b.pointInTime != nil {
		return time.Time{}, nil
	}

	return callBackend(ctx, s, 0, func(ctx context.Context) (time.Time, error) { return b.expiry(ctx, objects) })
}

// expiry uses two sources. Not every server announces the date with an object, and not every key may read the rules.
func (b *s3Backend) expiry(ctx context.Context, objects []blob.ID) (time.Time, error) {
	var rules []lifecycle.Rule
	if config, err := b.s3.GetBucketLifecycle(ctx, b.name); err == nil {
		rules = config.Rules
	}

	var dates []time.Time
	for _, id := range objects {
		o, err := b.s3.StatObject(ctx, b.name, b.key(id), minio.StatObjectOptions{})
		if err = s3Problem(err); errors.Is(err, blob.ErrBlobNotFound) {
			continue
		} else if err != nil {
			return time.Time{}, err
		}

		announced := o.Expiration
		for _, rule := range rules {
			date := expiryByRule(rule, o.LastModified)
			if coversRepository(rule, b.prefix) {
				dates = append(dates, date)
			}

			// Some releases of Ceph also announce a date for a rule that expires only noncurrent versions.
			if rule.ID == o.ExpirationRuleID && date.IsZero() {
				announced = time.Time{}
			}
		}

		dates = append(dates, announced)
	}

	if dates = slices.DeleteFunc(dates, time.Time.IsZero); len(dates) == 0 {
		return time.Time{}, nil
	}

	return slices.MinFunc(dates, time.Time.Compare).UTC(), nil
}

// expiryByRule returns when a rule deletes the current version of an object, or zero if it never does.
func expiryByRule(rule lifecycle.Rule, written time.Time) time.Time {
	if days := max(int(rule.Expiration.Days), rule.AllVersionsExpiration.Days); days > 0 {
		return written.AddDate(0, 0, days)
	}

	return rule.Expiration.Date.Time
}

// coversRepository reports whether a rule applies to objects that a restore needs. These have no tags, and all sizes.
func coversRepository(rule lifecycle.Rule, prefix string) bool {
	filter := rule.RuleFilter
	if rule.Status != "Enabled" || !filter.Tag.IsEmpty() || len(filter.And.Tags) > 0 {
		return false
	}

	covered := rule.Prefix + filter.Prefix + filter.And.Prefix // A rule has at most one of them.
	name, isInside := strings.CutPrefix(covered, prefix)

	return strings.HasPrefix(prefix, covered) || isInside && !strings.Contains(name, "/") && needsLock(blob.ID(name))
}
