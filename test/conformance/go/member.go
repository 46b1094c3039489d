package main

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// A group member with its own goroutine.
type member struct {
	inner *kgo.Client
	stop  context.CancelFunc
	done  chan struct{}

	mutex      sync.Mutex
	partitions []int32
	values     []string
	failure    *string
}

func (own *client) join(args request) (*member, error) {
	joined := &member{done: make(chan struct{}), partitions: []int32{}, values: []string{}}
	lost := func(_ context.Context, _ *kgo.Client, partitions map[string][]int32) {
		joined.mutex.Lock()
		defer joined.mutex.Unlock()
		joined.partitions = slices.DeleteFunc(joined.partitions, func(one int32) bool {
			return slices.Contains(partitions[args.Topic], one)
		})
	}
	options := []kgo.Opt{
		kgo.ConsumeTopics(args.Topic),
		kgo.ConsumerGroup(args.Group),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
		kgo.HeartbeatInterval(300 * time.Millisecond),
		kgo.OnPartitionsAssigned(func(_ context.Context, _ *kgo.Client, partitions map[string][]int32) {
			joined.mutex.Lock()
			defer joined.mutex.Unlock()
			joined.partitions = append(joined.partitions, partitions[args.Topic]...)
		}),
		kgo.OnPartitionsRevoked(lost),
		kgo.OnPartitionsLost(lost),
	}
	if args.Protocol == "consumer" {
		options = append(options, kgo.Balancers(kgo.StickyBalancer()), kgo.ServerSideBalancer())
	}
	inner, err := own.newClient(options...)
	if err != nil {
		return nil, err
	}
	joined.inner = inner
	ctx, stop := context.WithCancel(context.Background())
	joined.stop = stop
	go joined.read(ctx)
	return joined, nil
}

func (own *member) read(ctx context.Context) {
	defer close(own.done)
	for ctx.Err() == nil {
		fetches := own.inner.PollFetches(ctx)
		own.mutex.Lock()
		if err := fetches.Err(); err != nil && ctx.Err() == nil {
			text := err.Error()
			own.failure = &text
		}
		for _, one := range fetches.Records() {
			own.values = append(own.values, string(one.Value))
		}
		own.mutex.Unlock()
	}
}

func (own *member) state() any {
	own.mutex.Lock()
	defer own.mutex.Unlock()
	partitions := slices.Sorted(slices.Values(own.partitions))
	return map[string]any{
		"partitions": append([]int32{}, partitions...),
		"values":     slices.Clone(own.values),
		"failure":    own.failure,
	}
}

func (own *member) leave(ctx context.Context) error {
	own.stop()
	<-own.done
	err := own.inner.CommitUncommittedOffsets(ctx)
	own.inner.CloseAllowingRebalance()
	return err
}
