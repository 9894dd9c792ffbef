package health

import (
	"slices"

	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/poolspace"
	"github.com/pmsapp/pmsapp/replication/controller"
)

// This file has the rules for warnings about the layers below pools: thin pools, zpools and md arrays.

// layerWarnings applies the rules of this file.
func layerWarnings(f Facts) []warning.Warning {
	return f.applyRules(layersFilling, layersFaulty, layersWithoutReport)
}

// layersFilling warns of layers that are low on space, by the same thresholds as for pools.
func layersFilling(f Facts) (out []warning.Warning) {
	for _, p := range f.Pools() {
		_, wasFull := f.notifiedLevel(warning.LayerFull.Kind, p)
		_, wasLow := f.notifiedLevel(warning.LayerLow.Kind, p)

		for _, layer := range p.Layers {
			if !layer.HasFillLevel() {
				continue
			}

			isFull := poolspace.NeedsWarning(layer.Size, layer.Free, wasFull)
			if isFull {
				out = append(out, warning.LayerFull.About(f.subjectOf(p), layer))
			}

			isLow := poolspace.IsLow(layer.Size, layer.Free, wasLow) ||
				poolspace.IsLow(layer.MetadataSize, layer.MetadataFree, wasLow)
			if isLow && (wasLow || !isFull) {
				out = append(out, warning.LayerLow.About(f.subjectOf(p), layer))
			}
		}
	}

	return out
}

func layersFaulty(f Facts) (out []warning.Warning) {
	for _, p := range f.Pools() {
		for _, layer := range p.Layers {
			switch {
			case layer.IsFaulty():
				out = append(out, warning.LayerDegraded.About(f.subjectOf(p), layer))
			case layer.IsUnwatched() && (isDevice(p.Path) || len(f.earlierLayerWarnings(p)) > 0):
				// A directory may be a trial, which runs no service. But only a report can end an earlier warning.
				out = append(out, warning.LayerUnwatched.About(f.subjectOf(p), layer))
			}
		}
	}

	return out
}

// layersWithoutReport keeps the previous warnings while the state of a pool, or of a layer below it, is not known.
func layersWithoutReport(f Facts) (out []warning.Warning) {
	for _, p := range f.Pools() {
		for _, was := range f.earlierLayerWarnings(p) {
			isUnwatched := func(layer warning.Layer) bool { return layer.IsUnwatched() && layer.Title() == was.Part }

			if p.State == PoolUnknown || slices.ContainsFunc(p.Layers, isUnwatched) {
				out = append(out, was)
			}
		}
	}

	return out
}

func (f Facts) earlierLayerWarnings(p Pool) (out []warning.Warning) {
	for _, kind := range []warning.Kind{warning.LayerFull.Kind, warning.LayerLow.Kind, warning.LayerDegraded.Kind} {
		if was, notified := f.notifiedLevel(kind, p); notified {
			out = append(out, was)
		}
	}

	return out
}

// hasFullLayer tells whether a layer holds or refuses the pool's writes, so that a good disk seems to fail.
func (p Pool) hasFullLayer() bool {
	return slices.ContainsFunc(p.Layers, warning.Layer.IsFull)
}

// isStuckOnLayer tells whether a layer's lack of space explains why the resync to a node fails.
func (f Facts) isStuckOnLayer(v catalog.Volume, node ids.Node, cause controller.Cause) bool {
	for _, at := range v.Replicas {
		if at.Node == node {
			p, _ := f.On(at)
			isShort := slices.ContainsFunc(p.Layers, warning.Layer.IsShort)
			return p.hasFullLayer() || isShort && cause == controller.CauseFull
		}
	}

	return false
}

func (f dependencies) ShortagesBelow(pool warning.Subject) []warning.ID {
	if !slices.ContainsFunc(f.poolAt(pool).Layers, warning.Layer.IsShort) {
		return nil
	}

	return []warning.ID{warning.LayerFull.ID(pool), warning.LayerLow.ID(pool)}
}

func (f dependencies) FaultsBelow(pool warning.Subject) []warning.ID {
	if !slices.ContainsFunc(f.poolAt(pool).Layers, warning.Layer.IsFailedThinPool) {
		return nil
	}

	return []warning.ID{warning.LayerDegraded.ID(pool)}
}
